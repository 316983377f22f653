"""Wrong clocks for the processes of a test."""

import subprocess


def shifted_clock(shift):
    """Environment variables that shift a process's wall clock, for example by `+10m`.

    The program faketime would be the process's parent, so only its library is used.
    """
    library = subprocess.check_output(["faketime", "-m", "now", "printenv", "LD_PRELOAD"], text=True).strip()
    return {
        "LD_PRELOAD": library,
        "FAKETIME": shift,
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        "NO_FAKE_STAT": "1",
        # Without this variable the library adds it, and a Swift program then no longer finds its arguments.
        "FAKETIME_SHARED": "/none /none",
    }


class AdjustableClock:
    """A wall clock that can jump while its process runs. `environment` has the variables for that process."""

    def __init__(self, path):
        self.path = path
        self.shift("+0d")
        self.environment = shifted_clock("+0d") | {"FAKETIME_TIMESTAMP_FILE": str(path), "FAKETIME_NO_CACHE": "1"}
        del self.environment["FAKETIME"]

    def shift(self, shift):
        new = self.path.with_suffix(".new")
        new.write_text(shift)
        new.rename(self.path)


def start_with_environment(broker, environment):
    broker.prefix = ["env", *[f"{name}={value}" for name, value in environment.items()]]
    broker.start()
