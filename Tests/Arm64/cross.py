"""The tools and folders for building for arm64."""

import json
import subprocess
from pathlib import Path

import pytest

from testkit.paths import ROOT
from testkit.programs import need_program

TARGET = "aarch64-unknown-linux-gnu"
# Debian's headers and libraries for arm64.
SYSROOT = ROOT / ".build/arm64-root"


def need_sysroot():
    if not SYSROOT.exists():
        pytest.skip("needs `make arm64-tools`")


def toolchain():
    """The folder of Swift's toolchain that has `bin` and `lib`."""
    facts = json.loads(run(need_program("swiftc"), "-print-target-info"))
    return Path(facts["paths"]["runtimeResourcePath"]).parents[1]


def run(*command, **options):
    """Returns the standard output of a command that has to succeed, as bytes."""
    done = subprocess.run(command, capture_output=True, **options)
    assert done.returncode == 0, f"{command[0]} ended with {done.returncode}:\n{done.stderr.decode(errors='replace')}"
    return done.stdout
