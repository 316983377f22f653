"""A PostgreSQL server that belongs to one example, and has nothing to do with the machine's own."""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PROGRAMS = Path("/usr/lib/postgresql/15/bin")
# PostgreSQL refuses to run as root.
USER = "postgres" if os.geteuid() == 0 else None


def start_postgres(example, name, *settings, port=None):
    """Starts a server as the part `name`, waits until it responds, and returns its connection string.

    The server asks for no password at its socket, which is in a folder that only the owner can enter. With `port` it
    also listens on the loopback, for clients that need TCP. It asks those for a password.
    """
    link = example.data / f"{name}.pgdata"
    if not is_our_cluster(link):
        link.unlink(missing_ok=True)
        link.symlink_to(create_cluster())
    folder = link.resolve()
    host = "127.0.0.1" if port else ""
    port = port or 5432
    settings = (f"listen_addresses={host}", f"unix_socket_directories={folder}", f"port={port}", *settings)
    example.start(
        name,
        "env",
        "--chdir",
        folder,
        PROGRAMS / "postgres",
        "-D",
        folder,
        *(f"--{setting}" for setting in settings),
        quiet=True,
        user=USER,
        stop_signal=signal.SIGINT,
    )  # After SIGTERM it would wait for every open psql.
    address = f"host={folder} port={port} user=postgres dbname=postgres"
    while subprocess.run([PROGRAMS / "pg_isready", "--quiet", "--dbname", address]).returncode:
        if example.parts[-1].starts > 3:
            sys.exit(f"{name} does not start: see {example.data}/{name}.log")
        time.sleep(0.1)
    return address


def is_our_cluster(folder):
    """Once a temporary folder has been cleaned away, any user can make another one of the same name."""
    return folder.exists() and (folder.owner() == USER if USER else folder.stat().st_uid == os.geteuid())


def create_cluster():
    # The user postgres may be locked out of the checkout and of root's TMPDIR. Unlike /tmp, this outlasts a reboot.
    folder = tempfile.mkdtemp(prefix="martlet-example-", dir="/var/tmp")
    try:
        if USER:
            shutil.chown(folder, USER, USER)
        done = subprocess.run(
            [
                PROGRAMS / "initdb",
                "--username=postgres",
                "--auth-local=trust",
                "--auth-host=scram-sha-256",
                "--locale=C.UTF-8",
                "--wal-segsize=1",
                "--no-sync",
                folder,
            ],
            cwd=folder,
            user=USER,
            group=USER,
            capture_output=True,
            text=True,
        )
        if done.returncode:
            sys.exit(done.stderr)
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    return folder
