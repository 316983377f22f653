"""Containers of podman, in networks of their own.

The tests reach a container at its `address`, other containers by its host name.
"""

import contextlib
import json
import os
import subprocess
import uuid
from pathlib import Path

from testkit.paths import ROOT
from testkit.waiting import wait_until

DIST = ROOT / ".build/dist"
os.environ["CONTAINERS_CONF"] = str(Path(__file__).with_name("containers.conf"))


def run(*command, status=0, **options):
    """Standard output and error of a command, which has to end with the status."""
    done = subprocess.run(
        list(map(str, command)), text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=180, **options
    )
    assert done.returncode == status, f"{command} ended with {done.returncode}:\n{done.stdout}"
    return done.stdout.strip()


def podman(*arguments, **options):
    return run("podman", "--log-level=error", *arguments, **options)


def unique_name():
    return f"martlet-test-{uuid.uuid4().hex[:12]}"


class Container:
    def __init__(self, name):
        self.name = name

    def inspect(self):
        return json.loads(podman("container", "inspect", self.name))[0]

    @property
    def address(self):
        (network,) = self.inspect()["NetworkSettings"]["Networks"].values()
        return network["IPAddress"]

    def log(self):
        return podman("logs", self.name)

    def await_log(self, text="martlet ready on "):
        def has_appeared():
            was_running, log = self.inspect()["State"]["Running"], self.log()
            assert text in log or was_running, f"the container has ended:\n{log}"
            return text in log

        wait_until(has_appeared)
        return self

    def exec(self, *command, **options):
        return podman("exec", *(["-i"] if "input" in options else []), self.name, *command, **options)

    def wait(self):
        """The exit status."""
        return int(podman("wait", self.name))

    def stop(self):
        """SIGTERM; the exit status."""
        podman("stop", "--time=60", self.name)
        return self.wait()


class Network:
    """Owns the containers and volumes that are made through it."""

    def __init__(self, image):
        self.image, self.name, self.containers, self.volumes = image, unique_name(), [], []
        podman("network", "create", self.name)
        self.bridge = podman("network", "inspect", "--format={{.NetworkInterface}}", self.name)

    def start(self, *options, hostname="kafka", environment=None, command=(), image=None):
        """`options` are those of `podman run`."""
        container = Container(unique_name())
        self.containers.append(container)
        podman(
            "run",
            "--detach",
            "--pull=never",
            "--name",
            container.name,
            "--network",
            self.name,
            "--hostname",
            hostname,
            "--network-alias",
            hostname,
            *(f"--env={name}={value}" for name, value in (environment or {}).items()),
            *options,
            image or self.image,
            *command,
        )
        self.pin_bridge_address()
        return container

    def pin_bridge_address(self):
        """Keeps the hardware address of the bridge, on which the network's name server listens, from changing.

        netavark 1.4 sets none, so the bridge takes the lowest address of its ports. If that changes when a container
        starts or stops, the others go on sending to the old address, and resolve no names until their ARP entry ends.
        """
        # The bridge is gone if the only container has ended already.
        with contextlib.suppress(OSError):
            address = Path("/sys/class/net", self.bridge, "address").read_text().strip()
            subprocess.run(["ip", "link", "set", self.bridge, "address", address], capture_output=True)

    def volume(self):
        self.volumes.append(podman("volume", "create", unique_name()))
        return self.volumes[-1]

    def close(self):
        for container in self.containers:
            podman("rm", "--force", "--ignore", "--volumes", "--time=0", container.name)
        for volume in self.volumes:
            podman("volume", "rm", "--force", volume)
        podman("network", "rm", self.name)
