"""An export of a queue whose target applies a write after the client has given up on it."""

import contextlib
import socket
import struct

import pytest

from testkit import queues, wire
from testkit.backups import numbers, produce
from testkit.cli import Terminal, call
from testkit.clusters import Forwarder
from testkit.codec import sized
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

DESCRIBE_CLUSTER = 60
ALTER_SHARE_GROUP_OFFSETS = 91


def read_frame(connection):
    (size,) = struct.unpack(">i", connection.recv(4, socket.MSG_WAITALL))
    return connection.recv(size, socket.MSG_WAITALL)


class ForeignTarget(Forwarder):
    """Makes a broker look like one without mirrors, and breaks the connection at the first write of start offsets."""

    def __init__(self, port):
        super().__init__("127.0.0.1", port)
        self.has_broken = False

    def serve(self, near):
        with contextlib.suppress(OSError, struct.error), near, socket.create_connection(self.target) as far:
            while True:
                request = read_frame(near)
                api, version, correlation = struct.unpack_from(">hhi", request)
                if api == ALTER_SHARE_GROUP_OFFSETS and not self.has_broken:
                    self.has_broken = True
                    return
                if api == DESCRIBE_CLUSTER:
                    # This request does not ask for mirrors.
                    far.sendall(wire.frame("DescribeCluster", version, {}, correlation))
                else:
                    far.sendall(sized(request))
                near.sendall(sized(read_frame(far)))


def move_start(broker, offset):
    call(broker, "group", "reset-offsets", "workers", "--topic", "jobs", "--to-offset", str(offset), "--execute")


def test_a_late_write_of_a_start_offset_is_corrected(make_broker):
    source = make_broker("source", settings=queues.SETTINGS).start()
    call(source, "queue", "create", "jobs", "--group", "workers", "--partitions", "1")
    produce(source, "jobs", numbers(0, 5))
    move_start(source, 2)
    port = reserve_port()
    with ForeignTarget(port) as proxy:
        address = f"127.0.0.1:{proxy.port}"
        listeners = {"listeners": f"PLAINTEXT://127.0.0.1:{port}", "advertised.listeners": f"PLAINTEXT://{address}"}
        target = make_broker("target", settings=queues.SETTINGS | listeners).start()
        with Terminal("mirror", "run", "--from", source.address, "jobs", "--until-end", "-b", address) as export:
            wait_until(lambda: queues.start_offsets(target) == [2])
            assert proxy.has_broken
            # These stand for the late write. The export's last regular round could correct only the first.
            for _ in range(2):
                move_start(target, 0)
                wait_until(lambda: queues.start_offsets(target) == [2])
            export.read_until("has not confirmed a share group's position")
            assert export.process.wait(120) == 0
