"""Starts Martlet, a Kafka-compatible broker, for tests."""

import json
import os
import subprocess
import sys
from pathlib import Path

BINARY = Path(__file__).parent / "bin/martlet"


class Broker:
    """A running broker with free ports and no data. It ends with `stop`, with its `with` block, or with this process.

    `settings` have Kafka's names. `bootstrap` is for bootstrap.servers, `registry_url` for schema.registry.url, and
    `http_url` has the console and the metrics. Warnings and errors go to standard error.
    """

    def __init__(self, settings=None):
        options = [
            f"--set={key}={str(value).lower() if isinstance(value, bool) else value}"
            for key, value in (settings or {}).items()
        ]
        # These variables are meant for the application under test, or for another broker.
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("MARTLET_", "KAFKA_"))}
        self._process = subprocess.Popen(
            [BINARY, "server", "--ephemeral", "--log-level=warning", *options],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            env=environment,
        )
        with self._process.stdout as output:
            line = output.readline()
        if not line:
            raise RuntimeError(
                f"martlet ended with status {self._process.wait()} before it was ready: see standard error"
            )
        ready = json.loads(line)
        self.bootstrap, self.registry_url, self.http_url = ready["bootstrap"], ready["registry_url"], ready["http_url"]

    def stop(self):
        # A clean stop can take a second. The data is removed either way.
        self._process.kill()
        self._process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


def main():
    os.execv(BINARY, ["martlet", *sys.argv[1:]])
