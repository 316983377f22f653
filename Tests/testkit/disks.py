"""Fills disks, and takes a broker back to a copy of its data."""

import shutil


def fill(path):
    """Writes until the file system is full, then leaves 4 MiB of it."""
    with open(path, "wb", buffering=0) as file:
        try:
            while True:
                file.write(b"\0" * (1 << 20))
        except OSError:
            file.truncate(file.tell() - (4 << 20))


def back_up(broker):
    broker.stop()
    shutil.copytree(broker.data, broker.directory / "backup")
    broker.start()


def restore(broker):
    broker.stop()
    shutil.rmtree(broker.data)
    shutil.copytree(broker.directory / "backup", broker.data)
    broker.start()
