"""Machines of their own on this one: network namespaces on a bridge, with firewalls that lose or refuse packets."""

import os
import subprocess

import pytest

PORT = 9092


class Network:
    """This machine has the first address, those that `machine` makes have the next ones."""

    def __init__(self):
        # Unique among the tests that run at the same time.
        self.name = f"mt{os.getpid() % 100_000}"
        self.subnet = f"10.{200 + os.getpid() // 256 % 50}.{os.getpid() % 256}"
        self.address = f"{self.subnet}.1"
        self.machines = []

    def __enter__(self):
        try:
            run("ip", "link", "add", self.name, "type", "bridge")
            run("ip", "address", "add", f"{self.address}/24", "dev", self.name)
            run("ip", "link", "set", self.name, "up")
        except (subprocess.CalledProcessError, FileNotFoundError) as error:
            self.__exit__()
            print(f"SKIPPED: no network can be made here: {error}")
            pytest.skip("no network can be made here")
        return self

    def __exit__(self, *_):
        for machine in self.machines:
            # Sockets with unsent bytes keep a deleted namespace alive, and the next network needs its link's name.
            subprocess.run(["ip", "link", "delete", machine.name], capture_output=True)
            subprocess.run(["ip", "netns", "delete", machine.name], capture_output=True)
        subprocess.run(["ip", "link", "delete", self.name], capture_output=True)

    def machine(self):
        number = len(self.machines) + 2
        machine = Machine(f"{self.name}-{number}", f"{self.subnet}.{number}")
        self.machines.append(machine)
        run("ip", "netns", "add", machine.name)
        run(
            "ip",
            "link",
            "add",
            machine.name,
            "master",
            self.name,
            "type",
            "veth",
            "peer",
            "name",
            "eth0",
            "netns",
            machine.name,
        )
        run("ip", "link", "set", machine.name, "up")
        machine.run("ip", "address", "add", f"{machine.address}/24", "dev", "eth0")
        machine.run("ip", "link", "set", "lo", "up")
        machine.run("ip", "link", "set", "eth0", "up")
        return machine


class Machine:
    def __init__(self, name, address):
        self.name, self.address = name, address
        # Runs what follows it on this machine.
        self.prefix = ["ip", "netns", "exec", name]

    def run(self, *command):
        run(*self.prefix, *command)

    def cut(self):
        """Loses every packet from and to the machine."""
        self.filter("iifname eth0 drop", "oifname eth0 drop")

    def refuse(self):
        """Responds to whoever talks to the broker as if it had ended. The broker itself reaches everybody."""
        self.filter(f"tcp dport {PORT} reject with tcp reset", "accept")

    def filter(self, incoming, outgoing):
        self.run("nft", "add table inet faults")
        for direction, rule in [("input", incoming), ("output", outgoing)]:
            self.run("nft", f"add chain inet faults {direction} {{ type filter hook {direction} priority 0; }}")
            self.run("nft", f"add rule inet faults {direction} {rule}")

    def repair(self):
        self.run("nft", "delete table inet faults")


def run(*command):
    subprocess.run(command, check=True, capture_output=True, text=True, timeout=30)
