"""Three brokers over an etcd, each a process of its own."""

import base64
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from testkit import brokers, networks
from testkit.cli import call, run
from testkit.reserved_ports import reserve_port, reserve_ports

# For tests that pause brokers, or cut them off, again and again. By default each relapse would add minutes.
SHORT_DEMOTIONS = {"martlet.demotion.wait.ms": 250}


def etcd_path():
    """A PATH with an etcd: the one in the folder SERVERS_HOME, or the Debian package's."""
    path = os.pathsep.join(filter(None, [os.environ.get("SERVERS_HOME"), os.environ["PATH"]]))
    if not shutil.which("etcd", path=path):
        pytest.skip("there is no etcd, neither in SERVERS_HOME nor in PATH")
    return path


class Etcd:
    def __init__(self, directory, host="127.0.0.1"):
        directory.mkdir(exist_ok=True)
        self.log = directory / "etcd.log"
        client, peer = (f"http://{host}:{port}" for port in reserve_ports(2))
        # The value of martlet.metadata.store for a cluster of this name.
        self.store = f"etcd://{client.removeprefix('http://')}/tested"
        self.command = [
            shutil.which("etcd", path=etcd_path()),
            "--data-dir",
            directory / "etcd",
            "--log-level",
            "error",
            "--listen-client-urls",
            client,
            "--advertise-client-urls",
            client,
            "--listen-peer-urls",
            peer,
            "--initial-advertise-peer-urls",
            peer,
            "--initial-cluster",
            f"default={peer}",
        ]
        self.url = client
        self.peer_url = peer
        self.process = None

    def is_healthy(self):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with contextlib.suppress(OSError), opener.open(f"{self.url}/health", timeout=5) as response:
            return b'"true"' in response.read()
        return False

    def revision(self):
        """Rises with each write."""
        return int(self.status()["header"]["revision"])

    def status(self):
        return self.call("maintenance/status")

    def keys(self):
        # The range from the byte 0 to the byte 0 stands for all keys.
        entries = self.call("kv/range", key="AA==", range_end="AA==", keys_only=True).get("kvs", [])
        return [base64.b64decode(entry["key"]).decode() for entry in entries]

    def call(self, path, **fields):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"{self.url}/v3/{path}", json.dumps(fields).encode(), timeout=60) as response:
            return json.load(response)

    def __enter__(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait(30)


class Cluster:
    """Stands for a broker where a client is given one: its address has those of all brokers."""

    def __init__(self, directory, settings=None, network=None, size=3):
        """With a network, each broker has a machine of its own there, and this one has etcd."""
        self.directory = directory
        self.etcd = Etcd(directory, network.address if network else "127.0.0.1")
        self.machines = [network.machine() for _ in range(size)] if network else []
        self.brokers = [
            brokers.Martlet(
                directory / f"broker-{node}",
                {
                    "node.id": node,
                    "martlet.metadata.store": self.etcd.store,
                    "default.replication.factor": 3,
                    "min.insync.replicas": 2,
                    **(settings or {}),
                },
            )
            for node in range(1, size + 1)
        ]
        for broker in self.brokers:
            broker.port = reserve_port()
        for broker, machine in zip(self.brokers, self.machines):
            broker.host, broker.port, broker.prefix = machine.address, networks.PORT, machine.prefix

    @property
    def address(self):
        return ",".join(broker.address for broker in self.brokers)

    def __enter__(self):
        self.etcd.__enter__()
        self.start(self.brokers)
        return self

    def __exit__(self, *_):
        for broker in self.brokers:
            broker.__exit__()
        self.etcd.__exit__()

    def start(self, stopped):
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda broker: broker.start(), stopped))

    def kill(self, victims, meanwhile=lambda: None):
        """kill -9 of several brokers at the same moment; they are started again when all of them have ended."""
        for broker in victims:
            broker.process.kill()
        for broker in victims:
            broker.process.wait(30)
        try:
            meanwhile()
        finally:
            self.start(victims)

    def pause(self, broker):
        """Stops a broker's process in the middle of what it does until the others take it for dead, then lets it go
        on.
        """
        broker.process.send_signal(signal.SIGSTOP)
        try:
            self.await_fence(broker)
        finally:
            broker.process.send_signal(signal.SIGCONT)

    def cut(self, broker):
        """Takes a broker's machine off the network until the others take it for dead."""
        machine = self.machines[self.brokers.index(broker)]
        machine.cut()
        try:
            self.await_fence(broker)
        finally:
            machine.repair()

    def refuse(self, broker, meanwhile):
        """Has a firewall refuse whoever connects to a broker.

        The others lead then, and the broker only follows them.
        """
        machine = self.machines[self.brokers.index(broker)]
        machine.refuse()
        try:
            meanwhile()
        finally:
            machine.repair()

    def await_fence(self, broker):
        """Waits until another broker says that this one is taken for dead."""
        witness = next(other for other in self.brokers if other is not broker)
        fenced_row = re.compile(rf"^ *{broker.settings['node.id']} .*fenced", re.MULTILINE)
        while not fenced_row.search(run(witness, "cluster", "brokers").stdout):
            pass

    def call(self, *arguments):
        return call(self, *arguments)

    def heal(self):
        """Waits until every replica is in sync."""
        self.call("cluster", "brokers", "--wait")


class ThreeMachines(Cluster):
    """Broker N and the member mN of etcd have the host 127.0.1.N. The brokers' settings name only m1 and m2."""

    def __init__(self, directory, settings=None):
        super().__init__(directory, settings)
        self.members = [Etcd(directory / f"member-{n}", f"127.0.1.{n}") for n in (1, 2, 3)]
        peers = ",".join(f"m{n}={member.peer_url}" for n, member in enumerate(self.members, 1))
        endpoints = ",".join(member.url.removeprefix("http://") for member in self.members[:2])
        for n, (broker, member) in enumerate(zip(self.brokers, self.members), 1):
            member.command += ["--name", f"m{n}", "--initial-cluster", peers]
            broker.host = f"127.0.1.{n}"
            broker.settings["martlet.metadata.store"] = f"etcd://{endpoints}/tested"
            broker.settings["martlet.http.listeners"] = f"127.0.0.1:{reserve_port()}"

    def __enter__(self):
        for member in self.members:
            member.__enter__()
        self.start(self.brokers)
        return self

    def __exit__(self, *_):
        for process in self.brokers + self.members:
            process.__exit__()


class KafkaNode(brokers.Kafka):
    """A broker of Apache Kafka, or with the id 0 the controller, with the heap that Kafka's own script gives it."""

    def __init__(self, directory, node, endpoints, settings):
        """`endpoints` has the host and the port of each node."""
        super().__init__(directory / f"node-{node}")
        self.host, self.port = endpoints[node]
        controller_host, controller_port = endpoints[0]
        role, listener = ("broker", "PLAINTEXT") if node else ("controller", "CONTROLLER")
        settings = settings | {
            "process.roles": role,
            "node.id": node,
            "listeners": f"{listener}://{self.address}",
            "log.dirs": self.data,
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"0@{controller_host}:{controller_port}",
        }
        properties = self.directory / "server.properties"
        properties.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        self.prefix = ["env", "KAFKA_HEAP_OPTS=-Xmx1G -Xms1G"]
        brokers.format_kafka_directory(properties, "bWFydGxldC1jb21wYXJlZA")


class KafkaCluster(Cluster):
    """The same of Apache Kafka, with its controller in the place of etcd."""

    def __init__(self, directory, settings, network=None):
        self.directory = directory
        self.machines = [network.machine() for _ in range(3)] if network else []
        if network:
            endpoints = [(network.address, reserve_port())]
            endpoints += [(machine.address, networks.PORT) for machine in self.machines]
        else:
            endpoints = [("127.0.0.1", port) for port in reserve_ports(4)]
        settings = {"default.replication.factor": 3, "min.insync.replicas": 2} | settings
        self.etcd, *self.brokers = (KafkaNode(directory, node, endpoints, settings) for node in range(4))
        for broker, machine in zip(self.brokers, self.machines):
            broker.prefix = [*machine.prefix, *broker.prefix]


class Forwarder:
    """A port that leads to `target`, and can be cut. A change of the target applies to later connections."""

    def __init__(self, host, port):
        self.target = (host, port)
        self.listener = socket.create_server((host, 0))
        self.port = self.listener.getsockname()[1]
        self.is_cut = False

    def __enter__(self):
        threading.Thread(target=self.accept, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection(self.target) as far:
            back = threading.Thread(target=self.copy, args=(far, near), daemon=True)
            back.start()
            self.copy(near, far)
            back.join()

    def copy(self, source, target):
        with contextlib.suppress(OSError):
            while (data := source.recv(1 << 16)) and not self.is_cut:
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


class Relay(Forwarder):
    """The way of one broker to etcd."""

    def __init__(self, etcd, broker):
        host, port = etcd.store.split("/")[2].split(":")
        super().__init__(host, int(port))
        broker.settings["martlet.metadata.store"] = etcd.store.replace(f":{port}", f":{self.port}")


@contextlib.contextmanager
def stopped_etcd(cluster):
    """The data directory of etcd, which is started again afterwards."""
    cluster.etcd.__exit__()
    yield cluster.directory / "etcd"
    cluster.etcd.__enter__()
