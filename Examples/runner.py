"""Runs the parts of an example beside a broker of its own, and starts again whichever of them ends.

In production that is the work of systemd or Kubernetes. Each example's run.py says which parts it has.
"""

import fcntl
import json
import os
import random
import shlex
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
MARTLET = Path(os.environ.get("MARTLET_BINARY", ROOT / ".build/release/martlet")).resolve()
RESTART_SECONDS = 1


class Part(threading.Thread):
    """One program.

    Its output goes to NAME.log and, unless it is quiet, to the terminal; NAME.pid has its process id.
    """

    def __init__(self, example, name, command, quiet, stop_signal, user):
        super().__init__(name=name, daemon=True)
        self.example, self.quiet, self.stop_signal = example, quiet, stop_signal
        identity = ["--reuid", user, "--regid", user, "--clear-groups"] if user else []
        # The program ends with this script, even if that is killed.
        self.command = ["setpriv", *identity, "--pdeathsig", stop_signal.name, *map(str, command)]
        self.process, self.starts = None, 0
        self.stopping, self.starting = threading.Event(), threading.Lock()

    def run(self):
        while self.launch():
            with open(self.example.data / f"{self.name}.log", "a", buffering=1) as log:
                for line in self.process.stdout:
                    log.write(line)
                    if not self.quiet:
                        self.say(line.rstrip())
            code = self.process.wait()
            if not self.stopping.is_set():
                self.say(f"has ended with {signal.Signals(-code).name if code < 0 else code}, and is started again")
            self.stopping.wait(RESTART_SECONDS)

    def launch(self):
        with self.starting:
            if self.stopping.is_set():
                return False
            # The program holds the lock too, so that no second run begins before it has ended.
            self.process = subprocess.Popen(
                self.command,
                cwd=self.example.folder,
                env=self.example.environment,
                start_new_session=True,
                pass_fds=[self.example.lock.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                errors="replace",
            )
            self.starts += 1
            draft = self.example.data / f"{self.name}.pid.new"
            draft.write_text(f"{self.process.pid}\n")
            draft.rename(draft.with_suffix(""))
            return True

    def say(self, line):
        print(f"{self.name:>12} | {line}\n", end="", flush=True)

    def stop(self):
        with self.starting:
            self.stopping.set()
        if self.process:
            self.process.send_signal(self.stop_signal)
            self.process.send_signal(signal.SIGCONT)
            self.join(10)
            self.process.kill()
            self.process.wait()


class Example:
    """The example in the folder of `script`. Its data and its ports stay from one run to the next."""

    def __init__(self, script):
        self.folder = Path(script).resolve().parent
        self.data = Path(os.environ.get("EXAMPLE_DATA", ROOT / "example-data")).resolve() / self.folder.name
        self.data.mkdir(parents=True, exist_ok=True)
        self.lock = open(self.data / "lock", "w")
        try:
            fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f"This example is running already, with its data in {self.data}.")
        self.parts, self.reservations = [], []
        self.path = f"{Path(sys.executable).parent}:{MARTLET.parent}"
        # What the parts, and the reader's second terminal, find in their environment.
        self.variables = {"DATA": str(self.data), "PYTHONUNBUFFERED": "1", "PYTHONDONTWRITEBYTECODE": "1"}
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, lambda *_: sys.exit())

    @property
    def environment(self):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("MARTLET_")}
        return inherited | self.variables | {"PATH": f"{self.path}:{os.environ['PATH']}:/usr/sbin"}

    def port(self, variable):
        """Reserves a port of the loopback, which the parts find in this variable.

        It is that of the last run, if possible.
        """
        file = self.data / "ports.json"
        ports = json.loads(file.read_text()) if file.exists() else {}
        port = ports.pop(variable, None)
        is_reserved = port is not None and self.reserve(port, was_ours=True)
        while not is_reserved:
            port = random.randrange(20_000, 30_000)
            is_reserved = port not in ports.values() and self.reserve(port)
        file.write_text(json.dumps(ports | {variable: port}))
        self.variables[variable] = str(port)
        return port

    def reserve(self, port, was_ours=False):
        """Binds the port without listening, so that it is still free when a killed part comes back.

        False if it is taken.
        """
        reservation = socket.socket()
        # Connections of the last run may linger on the port.
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, was_ours)
        try:
            reservation.bind(("127.0.0.1", port))
        except OSError:
            reservation.close()
            return False
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, True)
        self.reservations.append(reservation)
        return True

    def start(self, name, *command, port=None, quiet=False, stop_signal=signal.SIGTERM, user=None):
        """Starts a part; with `port`, waits until it listens there."""
        part = Part(self, name, command, quiet, stop_signal, user)
        self.parts.append(part)
        part.start()
        while port and not is_open(port):
            if part.starts > 3:
                sys.exit(f"{name} does not start: see {self.data}/{name}.log")
            time.sleep(0.05)

    def start_broker(self, *settings):
        """Clients find the broker in BOOTSTRAP."""
        port = self.port("BROKER_PORT")
        self.variables["BOOTSTRAP"] = self.variables["MARTLET_BOOTSTRAP"] = address = f"127.0.0.1:{port}"
        options = [f"--set={setting}" for setting in ("group.initial.rebalance.delay.ms=0", *settings)]
        self.start(
            "broker",
            MARTLET,
            "server",
            "--listen",
            address,
            "--data",
            self.data / "broker",
            *options,
            port=port,
            quiet=True,
        )

    def martlet(self, *arguments, **options):
        """Runs a command of Martlet against the broker."""
        subprocess.run(
            [MARTLET, *arguments],
            cwd=self.folder,
            env=self.environment,
            check=True,
            stdout=subprocess.DEVNULL,
            **options,
        )

    def serve(self, advice):
        """Says that everything runs and what to try, and waits for Ctrl-C."""
        lines = [f"export {name}={shlex.quote(value)}" for name, value in self.variables.items()]
        lines += [f'export PATH={shlex.quote(self.path)}:"$PATH"', f"cd {shlex.quote(str(self.folder))}"]
        (self.data / "env").write_text("\n".join(lines) + "\n")
        print(
            f"\nThe example is running; Ctrl-C stops it. {advice}\nIn a second terminal: source {self.data}/env\n",
            flush=True,
        )
        while True:
            signal.pause()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for part in reversed(self.parts):
            part.stop()
        fcntl.flock(self.lock, fcntl.LOCK_UN)


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
