"""A real ext4 on a loop device, which can be frozen as for a snapshot. It needs root."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest


class Volume:
    """Mounts a new file system at `path` for the time of a `with`. Skips the test where that is not possible."""

    def __init__(self, path, megabytes=1024):
        self.path = Path(path)
        self.image = self.path.with_name(self.path.name + ".image")
        self.megabytes = megabytes

    def __enter__(self):
        if os.geteuid() != 0 or not all(map(shutil.which, ["mkfs.ext4", "fsfreeze"])):
            pytest.skip("a volume needs root, mkfs.ext4 and fsfreeze")
        self.path.mkdir(parents=True)
        subprocess.run(["mkfs.ext4", "-q", self.image, f"{self.megabytes}M"], check=True, capture_output=True)
        done = subprocess.run(["mount", "-o", "loop", self.image, self.path], capture_output=True, text=True)
        if done.returncode != 0:
            self.image.unlink()
            pytest.skip(f"cannot mount here: {done.stderr.strip()}")
        return self

    def __exit__(self, *_):
        subprocess.run(["umount", "-l", self.path], check=True)
        self.image.unlink()

    def forget_names(self):
        """Makes the kernel drop the names of closed files from its cache, for this file system alone."""
        subprocess.run(["mount", "-o", "remount", self.path], check=True)

    @contextlib.contextmanager
    def frozen(self):
        """Lets all writes wait for the time of a `with`. Leave it before you kill a process that writes here.

        Not even kill -9 ends a process that waits for a frozen file system. So a child process thaws it when its input
        ends, which also happens if this process is killed.
        """
        assert self.path.is_mount()
        script = 'fsfreeze --freeze "$0" || exit; echo frozen; read line; fsfreeze --unfreeze "$0"'
        command = ["sh", "-c", f"trap '' PIPE; {script}", self.path]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as child:
            assert child.stdout.readline() == b"frozen\n"
            yield
        assert child.returncode == 0
