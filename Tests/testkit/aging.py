"""Brings a broker into states that would take months: large offsets, a producer's last epochs, and a long uptime."""

import contextlib
import subprocess
from pathlib import Path

from testkit.hostile import Peer
from testkit.record_batches import build_batch, crc32c
from testkit.transaction_protocol import Producer, Request

# The highest epoch that a transactional producer gets.
LAST_EPOCH = 2**15 - 2


def write_log(broker, topic, segments):
    """Fills the empty partition 0 of a stopped broker. `segments` has a list of offsets for each segment.

    The key and the value of each record are its offset.
    """
    folder = broker.data / f"{topic}-0"
    for path in folder.glob("0*"):
        path.unlink()
    for offsets in segments:
        batches = [build_batch([(str(offset), str(offset))], base_offset=offset, leader_epoch=0) for offset in offsets]
        (folder / f"{offsets[0]:020}.log").write_bytes(b"".join(batches))
    if start := segments[0][0]:
        marker = f"{start:020}-{start:020}"
        (folder / f"{marker}-{crc32c(marker.encode())}.start").touch()
    if sum(map(len, segments)) > 1:
        (folder / "offset-gaps").touch()
    (broker.data / ".kafka_cleanshutdown").unlink()


def use_epochs(coordinator, transactional_id, next_epoch):
    """Initializes a transactional id until its next producer will get `next_epoch`."""
    remaining = next_epoch - Producer(coordinator, name=transactional_id).epoch - 1
    request = Request("InitProducerId", 1, transactionalId=transactional_id, transactionTimeoutMs=60_000)
    with contextlib.ExitStack() as stack:
        # The requests of many connections share a sync.
        peers = [stack.enter_context(Peer(coordinator)) for _ in range(200)]
        while senders := peers[:remaining]:
            for peer in senders:
                peer.send(request.frame)
            for peer in senders:
                assert request.read_response(peer)["errorCode"] == 0
            remaining -= len(senders)


class SkippingClock:
    """The monotonic clock of some brokers. Create it before they start.

    A time namespace would not do, because timers count from the start of their process.
    """

    def __init__(self, directory, brokers):
        self.link = directory / "skipped-seconds"
        library = directory / "skipping_clock.so"
        source = Path(__file__).with_name("skipping_clock.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
        for broker in brokers:
            broker.prefix = [*broker.prefix, "env", f"LD_PRELOAD={library}", f"SKIPPED_SECONDS={self.link}"]

    def skip(self, seconds):
        """Moves the clock forward, once."""
        self.link.symlink_to(str(seconds))
