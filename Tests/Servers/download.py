#!/usr/bin/env python3
"""Downloads a server for the tests or an example, checks its checksum, and unpacks it.

The exit status is 0 if the server is there, 77 if it cannot be downloaded, and 1 if its checksum is wrong.
"""

import argparse
import fcntl
import hashlib
import os
import platform
import subprocess
import sys
import tempfile
import tomllib
import zipfile
from pathlib import Path

UNAVAILABLE = 77


class Unavailable(Exception):
    """The archive could not be downloaded."""


class WrongChecksum(Exception):
    """The archive is not the one that the list of servers names."""


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("list", type=Path, help="a file like servers.toml")
    parser.add_argument("name", help="a server of that file")
    parser.add_argument("folder", type=Path, help="where the servers are kept")
    options = parser.parse_args()
    servers = tomllib.loads(options.list.read_text())
    if options.name not in servers:
        parser.error(f"there is no server {options.name}; the servers are: {', '.join(servers)}")
    server = servers[options.name]
    try:
        install(options.name, server, options.folder)
    except WrongChecksum as error:
        sys.exit(f"{server['title']} was not unpacked: {error}")
    except Unavailable as error:
        print(f"Cannot download {server['title']}: {error}", file=sys.stderr)
        print(f"Whatever needs it cannot run. If you have a copy, set {server['variable']}.", file=sys.stderr)
        sys.exit(UNAVAILABLE)


def install(name, server, folder):
    archive = server["archives"].get(platform.machine()) or server["archives"].get("any")
    if not archive:
        raise Unavailable(f"no archive is listed for {platform.machine()}")
    algorithm, digest = archive["checksum"].split(":")
    home = folder / f"{name}-{digest[:12]}"
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not home.exists():
            print(f"Downloading {server['title']} from {archive['url']}", flush=True)
            # The home appears by a rename. An interrupted run therefore leaves nothing that looks complete.
            with tempfile.TemporaryDirectory(dir=folder) as scratch:
                file = Path(scratch, "archive")
                unpacked = Path(scratch, "unpacked")
                download(archive["url"], file)
                verify(file, algorithm, digest)
                if archive["url"].endswith(".zip"):
                    unpack_zip(file, unpacked)
                else:
                    unpack_tar(file, unpacked, exclude=server.get("exclude", []))
                unpacked.rename(home)
        for link, target in server["links"].items():
            set_link(folder / link, home / target)


def download(url, file):
    # A transfer is given up if nothing arrives for a minute.
    limits = ["--connect-timeout", "15", "--speed-limit", "1", "--speed-time", "60"]
    command = ["curl", "--fail", "--location", "--silent", "--show-error", *limits, "--output", file, url]
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        raise Unavailable(done.stderr.strip())


def verify(file, algorithm, expected):
    with open(file, "rb") as content:
        actual = hashlib.file_digest(content, algorithm).hexdigest()
    if actual != expected:
        raise WrongChecksum(f"its {algorithm} checksum is {actual}, but should be {expected}")


def unpack_zip(file, folder):
    """Unpacks what is inside the archive's one top folder."""
    with tempfile.TemporaryDirectory(dir=folder.parent) as scratch, zipfile.ZipFile(file) as archive:
        archive.extractall(scratch)
        [top] = Path(scratch).iterdir()
        top.rename(folder)


def unpack_tar(file, folder, exclude):
    """Unpacks what is inside the archive's one top folder."""
    folder.mkdir()
    options = ["--strip-components=1", "--no-same-owner", *(f"--exclude={pattern}" for pattern in exclude)]
    subprocess.run(["tar", "--extract", "--gzip", "--file", file, "--directory", folder, *options], check=True)


def set_link(link, target):
    """Leaves a correct link alone, because another run of the tests may be using it."""
    if link.resolve() == target.resolve():
        return
    link.parent.mkdir(exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(os.path.relpath(target, link.parent))


if __name__ == "__main__":
    main()
