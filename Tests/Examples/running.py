"""An example as its reader runs it: `make example-NAME` in one terminal, commands in a second one."""

import os
import signal
import subprocess

from testkit.pages import run_script, shell_blocks
from testkit.paths import BINARY, ROOT
from testkit.waiting import wait_until


class Running:
    """Runs an example inside a `with`, with its data below `directory`, and with these variables in its environment."""

    def __init__(self, name, directory, **variables):
        self.name, self.data, self.terminal = name, directory / name, directory / f"{name}.txt"
        inherited = {key: value for key, value in os.environ.items() if key not in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL")}
        self.environment = inherited | variables | {"EXAMPLE_DATA": str(directory), "MARTLET_BINARY": str(BINARY)}

    def __enter__(self):
        with open(self.terminal, "w") as terminal:
            self.make = subprocess.Popen(
                ["make", "--assume-old=build-development", f"example-{self.name}"],
                cwd=ROOT,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=terminal,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        try:
            wait_until(
                lambda: "The example is running" in self.output() or self.make.poll() is not None,
                seconds=600,
                what="the start",
            )
            assert self.make.poll() is None, "the example has ended"
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.make.terminate()
        self.make.wait(120)
        print("\n".join(self.output().splitlines()[-60:]))

    def output(self):
        """What the first terminal shows."""
        return self.terminal.read_text(errors="replace")

    def shell(self, script):
        """What commands print in the second terminal. All of them have to succeed."""
        return run_script(
            f"source {self.data}/env\n{script}", timeout=180, env=self.environment, stdin=subprocess.DEVNULL
        ).stdout

    def variable(self, name):
        return self.shell(f'printf %s "${name}"')

    def page_commands(self):
        """The `sh` blocks of the example's page."""
        return shell_blocks(f"Examples/{self.name}/README.md")

    def pid(self, part):
        return int((self.data / f"{part}.pid").read_text())

    def kill(self, *parts):
        """kill -9; returns when the parts have been started again."""
        before = {
            part: wait_until(lambda: self.try_to_kill(part), seconds=120, what=f"a running {part}") for part in parts
        }
        wait_until(
            lambda: all(self.pid(part) != pid for part, pid in before.items()),
            seconds=120,
            what=f"a new start of {parts}",
        )

    def try_to_kill(self, part):
        try:
            os.kill(pid := self.pid(part), signal.SIGKILL)
        except ProcessLookupError:
            return None
        return pid
