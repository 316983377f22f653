"""Produce requests that are encoded once, and sent many times with several in flight."""

import socket
import struct
import threading
from types import SimpleNamespace

from testkit import wire
from testkit.raw import Raw


def produce(topic, batches, acks=1):
    """A request with a batch for each of the partitions; `batches` maps numbers to bytes."""
    return wire.frame("Produce", 8, wire.produce_values(topic, batches, acks), correlation=0, client="scale")


def check_produced(response):
    """Raises unless every partition of a Produce 8 response is free of errors.

    This runs while the time is measured, so it skips to the error codes: the codec would slow the client down.
    """
    position = 4 + 4
    position += 2 + struct.unpack_from(">h", response, position)[0]
    count = struct.unpack_from(">i", response, position)[0]
    position += 4
    for _ in range(count):
        number, error = struct.unpack_from(">ih", response, position)
        if error:
            raise RuntimeError(f"partition {number}: error {error}")
        position += 4 + 2 + 8 + 8 + 8
        errors = struct.unpack_from(">i", response, position)[0]
        position += 4
        if errors > 0:
            raise RuntimeError(f"partition {number}: {errors} bad records")
        position += 2


class Connection(Raw):
    client_id = "load"

    def __init__(self, port):
        super().__init__(SimpleNamespace(host="127.0.0.1", port=port), timeout=120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def pour(self, requests, in_flight=4):
        """Sends the requests and checks every response."""
        slots = threading.Semaphore(in_flight)
        failed = []

        def drain():
            try:
                for _ in range(len(requests)):
                    check_produced(self.read_frame())
                    slots.release()
            except Exception as error:  # the sender has to hear of it
                failed.append(error)
                slots.release(len(requests))

        reader = threading.Thread(target=drain)
        reader.start()
        for request in requests:
            slots.acquire()
            if failed:
                break
            self.socket.sendall(request)
        reader.join()
        if failed:
            raise failed[0]
