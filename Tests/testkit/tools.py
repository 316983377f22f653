"""Apache Kafka's command-line tools. They are judged by what they print: their exit codes mean little."""

import fcntl
import os
import subprocess
from pathlib import Path

from testkit.paths import ROOT
from testkit.programs import Program

# The classes of the tools in a form that a Java machine maps into its memory, which halves the time that a tool takes
# to start.
CLASSES = ROOT / ".build/kafka-tools.jsa"


class Tools:
    def __init__(self, home, broker):
        self.home = home
        self.broker = broker

    def run(self, tool, *arguments, text=None, timeout=90):
        """What the tool prints, standard error included."""
        done = subprocess.run(
            [f"{self.home}/bin/{tool}.sh", *map(str, arguments)],
            input=text,
            text=True,
            timeout=timeout,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=self.environment(),
        )
        return done.stdout

    def start(self, tool, *arguments):
        environment = self.environment()
        if tool in ("connect-standalone", "connect-distributed"):
            # Kafka's kafka-run-class.sh leaves the jar with the file connectors out of the class path.
            [jar] = Path(self.home, "libs").glob("connect-file-*.jar")
            environment["CLASSPATH"] = str(jar)
        return Program(f"{self.home}/bin/{tool}.sh", *arguments, env=environment)

    def start_class(self, classes, name, *arguments, **options):
        """Starts one of the programs in the folder `java`."""
        return Program(
            f"{self.home}/bin/kafka-run-class.sh",
            name,
            *arguments,
            env=self.environment() | {"CLASSPATH": str(classes)},
            **options,
        )

    def properties(self, name, settings):
        """A file with these settings."""
        path = self.broker.directory / f"{name}.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return path

    def environment(self):
        """A tool lives for a second, which is not worth an optimizing compiler's time; it logs as tools do."""
        self.make_classes()
        return self.environment_with(
            f"-XX:TieredStopAtLevel=1 -XX:-UseG1GC -XX:+UseSerialGC -XX:SharedArchiveFile={CLASSES} -Xlog:disable"
        )

    def environment_with(self, options):
        return {**os.environ, "LOG_DIR": str(self.broker.directory), "KAFKA_OPTS": options}

    def make_classes(self):
        """Done by the first test that needs them; the others wait."""
        CLASSES.parent.mkdir(exist_ok=True)
        with open(CLASSES.with_suffix(".lock"), "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not CLASSES.exists():
                subprocess.run(
                    [
                        f"{self.home}/bin/kafka-console-consumer.sh",
                        "--bootstrap-server",
                        "localhost:1",
                        "--topic",
                        "nobody-answers",
                        "--timeout-ms",
                        "500",
                    ],
                    capture_output=True,
                    timeout=90,
                    env=self.environment_with(f"-XX:ArchiveClassesAtExit={CLASSES}"),
                )

    def call(self, tool, *arguments, **options):
        """The same for a tool that talks to the broker."""
        return self.run(tool, "--bootstrap-server", self.broker.address, *arguments, **options)
