"""Each feature with a log whose offsets pass 2³¹ or 2³² during the test."""

import json
import shutil

import pytest

from testkit import aging, backups, mirrors, queues, raw, transactions
from testkit.backups import TIERED_ARGUMENTS, Backup, await_recovery, checkpoint
from testkit.cli import call, martlet
from testkit.clients import create_topic
from testkit.clusters import Cluster
from testkit.http_api import Api, column
from testkit.transactional_clients import Confluent, begin_with
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet

TOPIC = "jobs"
SEGMENT_MS = 600_000
TOPIC_SETTINGS = {"index.interval.bytes": "0", "segment.ms": str(SEGMENT_MS)}
SETTINGS = queues.SETTINGS | backups.QUICK_CLEANING
# The offsets of the records in each segment. Retention leaves logs like the first two, and compaction like the others.
LOGS = [
    pytest.param([[2**31 - 5]], id="2^31", marks=pytest.mark.nightly),
    pytest.param([[2**32 - 5]], id="2^32"),
    pytest.param([[0, 2**31, 2**32 - 5]], id="full index", marks=pytest.mark.nightly),
    pytest.param([[n * 2**31, (n + 1) * 2**31 - 1] for n in range(5)], id="wide gaps", marks=pytest.mark.nightly),
]


class Log:
    """The offsets that the topic has to have. The key and the value of a record are its offset."""

    def __init__(self, segments):
        self.segments = segments
        self.offsets = [offset for segment in segments for offset in segment]

    @property
    def end(self):
        return self.offsets[-1] + 1

    @property
    def records(self):
        return [(offset, str(offset), str(offset)) for offset in self.offsets]

    def install(self, broker):
        transactions.settled_ends([broker], TOPIC)
        broker.stop()
        aging.write_log(broker, TOPIC, self.segments)
        broker.start()

    def grow(self, servers):
        """Appends three batches, of which the second has offsets on both sides of the limit."""
        for _ in range(3):
            added = range(self.end, self.end + 3)
            lines = "".join(f"{offset}:{offset}\n" for offset in added)
            martlet("produce", TOPIC, "--key-separator", ":", broker=servers, input=lines, status=0)
            self.offsets += added

    def check(self, servers):
        assert backups.read(servers, TOPIC) == self.records


@pytest.fixture(params=LOGS)
def log(request):
    return Log(request.param)


@pytest.fixture
def broker(make_broker, log):
    broker = make_broker(settings=SETTINGS).start()
    create_topic(broker, TOPIC, **TOPIC_SETTINGS)
    log.install(broker)
    return broker


def consume(servers, *options):
    return [int(value) for value in call(servers, "consume", TOPIC, *options).split()]


def test_reading_seeking_and_recovery(broker, log):
    log.grow(broker)
    log.check(broker.restart_after_kill())
    for offset in log.offsets:
        assert consume(broker, "--from", str(offset), "--count", "1") == [offset]
    assert consume(broker, "--last", "100") == log.offsets
    records = Api(broker).read(TOPIC, order="oldest")
    assert column(records, "offset") == log.offsets
    assert column(Api(broker).read(TOPIC, order="newest"), "offset") == log.offsets[::-1]

    newest_time = records[-1]["timestamp"]
    wanted = [{"name": TOPIC, "partitions": [{"timestamp": newest_time}]}]
    found = transactions.call(broker, "ListOffsets", 5, replicaId=-1, topics=wanted)["topics"][0]["partitions"][0]
    assert found["offset"] == next(record["offset"] for record in records if record["timestamp"] == newest_time)

    assert raw.delete_records(broker, TOPIC, before=log.offsets[-2]) == 0
    broker.stop()
    martlet("log", "verify", broker.data, status=0)
    assert consume(broker.start(), "--until-end") == log.offsets[-2:]


@pytest.mark.nightly
def test_pages_pass_gaps_around_many_records(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    create_topic(broker, TOPIC)
    log = Log([[0, *range(2**31, 2**31 + 12_000), 2**32 - 1]])
    log.install(broker)
    for order, offsets in ("oldest", log.offsets), ("newest", log.offsets[::-1]):
        page = Api(broker).get(f"/topics/{TOPIC}/records", order=order, limit=3)
        assert column(page["records"], "offset") == offsets[:3]


def test_groups(broker, log):
    log.grow(broker)
    for position in log.offsets[0], log.offsets[-2]:
        backups.commit(broker, "billing", TOPIC, position)
        described = json.loads(call(broker, "group", "describe", "billing", "--json"))
        assert column(described["partitions"], "lag") == [log.end - position]
    assert consume(broker.restart_after_kill(), "--group", "billing", "--count", "2") == log.offsets[-2:]
    assert backups.committed(broker, "billing", TOPIC) == [log.end]


def test_transactions(broker, log):
    producer = begin_with(Confluent(broker, "writer"), TOPIC, *["aborted"] * 6)
    assert transactions.ends([broker], TOPIC, stable=True) == [log.end]
    producer.abort()
    begin_with(producer, TOPIC, "committed").send_offset("billing", TOPIC, log.end + 7)
    producer.commit()
    producer.close()
    transactions.settled_ends([broker.restart_after_kill()], TOPIC)
    assert backups.read(broker, TOPIC) == [*log.records, (log.end + 7, None, "committed")]
    assert backups.committed(broker, "billing", TOPIC) == [log.end + 7]


def compact(servers, log):
    """Writes the keys again except for the first and the last, and returns the records that compaction leaves."""
    replaced = [str(offset) for offset in log.offsets[1:-1]]
    backups.produce(servers, TOPIC, replaced, key=str)
    later = str(queues.now_ms() + 2 * SEGMENT_MS)
    martlet("produce", TOPIC, "--key", "roll", "--timestamp", later, broker=servers, input="roll\n", status=0)
    call(servers, "config", "set", "--topic", TOPIC, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
    kept = [log.records[0], log.records[-1]]
    kept += [(offset, key, key) for offset, key in enumerate([*replaced, "roll"], log.end)]
    return wait_for_value(lambda: backups.read(servers, TOPIC), lambda found: found == kept)


def test_compaction(broker, log):
    log.grow(broker)
    kept = compact(broker, log)
    assert backups.read(broker.restart_after_kill(), TOPIC) == kept
    broker.stop()
    martlet("log", "verify", broker.data, status=0)


@pytest.mark.nightly
@pytest.mark.parametrize("is_ordered", [False, True])
def test_queues(make_broker, log, is_ordered):
    broker = make_broker(settings=SETTINGS).start()
    queue = queues.Queue(broker)
    if is_ordered:
        queue.set(queues.ORDERED)
    log.install(broker)
    log.grow(broker)
    jobs = queues.take(broker, len(log.offsets))
    assert column(jobs, "offset") == log.offsets
    queues.acknowledge(broker, accept=jobs[1:-1], release=[jobs[0], jobs[-1]])

    worker = queues.consumer(broker.restart_after_kill().address)
    released = [log.offsets[0], log.offsets[-1]]
    assert queues.work(worker, 2, lambda _: queues.REJECT) == [(offset, 2) for offset in released]
    worker.close()
    queue.await_end()
    assert sorted(int(dict(letter["headers"])["__dlq.errors.offset"]) for letter in queue.letters()) == released
    assert queues.redrive(queue) == (2, 0, [])


@pytest.mark.nightly
def test_mirrors(make_broker, broker, log):
    target = make_broker("target", settings=mirrors.SETTINGS).start()
    mirrors.create(broker, target, TOPIC)
    mirrors.wait_for_end([broker], target)
    log.grow(broker)
    backups.commit(broker, "billing", TOPIC, log.end - 1)
    mirrors.wait_for_end([broker], target.restart_after_kill())
    call(target, "mirror", "verify", "m")
    mirrors.promote(target)
    log.check(target)
    assert backups.committed(target, "billing", TOPIC) == [log.end - 1]


@pytest.mark.nightly
@pytest.mark.parametrize("kind", ["plain", "tiered", "compacted"])
def test_backups(make_broker, broker, log, tmp_path, kind):
    backup = Backup.in_directory(tmp_path / "bucket", interval_ms=1000)
    broker.stop()
    broker.settings |= backup.settings
    checkpoint(broker.start())
    log.grow(broker)
    expected = compact(broker, log) if kind == "compacted" else log.records
    if kind == "tiered":
        call(broker, "config", "set", "--topic", TOPIC, "segment.ms=100", *TIERED_ARGUMENTS)
        first_segment = broker.data / f"{TOPIC}-0" / f"{log.offsets[0]:020}.log"
        wait_until(lambda: checkpoint(broker) and not first_segment.exists())
        log.check(broker)
    checkpoint(broker)
    backup.verify()
    call(broker, "remote", "restore", "--topic", TOPIC, "--as", "copy")
    copied = backups.read(broker, "copy")
    broker.kill()

    restored = make_broker("restored", settings=backup.settings)
    backup.restore(restored)
    await_recovery(restored.start())
    # The bucket may still have records that compaction has removed from the disk.
    for found in copied, backups.read(restored, TOPIC):
        assert found == sorted(set(found))
        assert set(expected) <= set(found) <= set(expected + log.records)


@pytest.mark.nightly
def test_followers(tmp_path, request, log):
    with Cluster(tmp_path, backups.QUICK_CLEANING) as cluster:
        request.node.brokers = cluster.brokers
        first, _, third = cluster.brokers
        create_topic(cluster, TOPIC, **TOPIC_SETTINGS)
        cluster.call("cluster", "move", TOPIC, "--to", "1")
        log.install(first)
        cluster.call("cluster", "move", TOPIC, "--to", "1,2,3")
        log.grow(cluster)
        cluster.call("cluster", "verify")
        kept = compact(cluster, log)

        cluster.kill([third], meanwhile=lambda: shutil.rmtree(third.data / f"{TOPIC}-0"))
        cluster.heal()
        cluster.call("cluster", "move", TOPIC, "--to", "3")
        assert backups.read(third, TOPIC) == kept
