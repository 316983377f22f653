"""Programs that run beside a test and tell on their standard output how far they are."""

import re
import shutil
import subprocess
import threading

import pytest

from testkit.reserved_ports import is_listening
from testkit.waiting import wait_until


def need_program(name):
    path = shutil.which(name)
    if not path:
        print(f"SKIPPED: there is no {name}")
        pytest.skip(f"there is no {name}")
    return path


class Program:
    """A process whose output, standard error included, is kept and can be waited for."""

    def __init__(self, *command, stdin=subprocess.DEVNULL, **options):
        self.process = subprocess.Popen(
            [str(each) for each in command],
            stdin=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            **options,
        )
        self.changed = threading.Condition()
        self.lines = []
        self.ended = False
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stdout:
            with self.changed:
                self.lines.append(line.rstrip("\n"))
                self.changed.notify_all()
        with self.changed:
            self.ended = True
            self.changed.notify_all()

    def wait_for(self, pattern, seconds=120):
        """The first line with the pattern."""

        def found():
            return next((line for line in self.lines if re.search(pattern, line)), None)

        with self.changed:
            self.changed.wait_for(lambda: found() or self.ended, seconds)
            assert found(), f"no line with {pattern!r}:\n" + "\n".join(self.lines[-60:])
            return found()

    def wait_for_port(self, port):
        """Waits until it accepts connections on this port."""
        wait_while_running([self], lambda: is_listening(port), seconds=60)

    def stop(self, seconds=60):
        """SIGTERM, and the wait for its end."""
        self.process.terminate()
        self.process.wait(seconds)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait(30)


def wait_while_running(programs, condition, seconds=240):
    """Waits for a condition. If one of the programs ends before that, it fails at once with their last lines."""

    def last_lines():
        return "\n".join(line for each in programs for line in each.lines[-30:])

    def is_met():
        assert not any(each.ended for each in programs), last_lines()
        return condition()

    wait_until(is_met, seconds, what=last_lines)
