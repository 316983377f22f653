"""After a restore no offset and no schema id gets a second meaning, and no count includes the skipped offsets."""

import json

import pytest
from confluent_kafka import TopicPartition

from testkit import backups, mirrors, queues
from testkit.backups import await_recovery, checkpoint, numbers, produce, read, values
from testkit.cli import call, describe_topic, martlet, run
from testkit.clients import create_topic
from testkit.clusters import Cluster
from testkit.http_api import Api
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.registries import Registry, avro
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet


@pytest.fixture
def original(make_broker, backup):
    broker = make_broker(settings=backup.settings | queues.SETTINGS).start()
    create_topic(broker, "orders", 2)
    produce(broker, "orders", numbers(0, 10))
    return broker


@pytest.fixture
def restore(make_broker, backup):
    names = iter(range(100))

    def start(point, *arguments):
        broker = make_broker(f"restored-{next(names)}", settings=backup.settings | queues.SETTINGS)
        backup.restore(broker, "--store", point["store"], "--point", point["point"], *arguments)
        await_recovery(broker.start())
        return broker

    return start


def first_value_from(broker, partition, offset):
    consumer = backups.consumer(broker, **{"enable.partition.eof": False})
    consumer.assign([TopicPartition("orders", partition, offset)])
    message = consumer.poll(60)
    consumer.close()
    assert not message.error(), message.error()
    return message.value().decode()


def figures(broker, *command):
    return json.loads(call(broker, *command, "--json"))


def test_a_reader_that_was_ahead_of_the_point_skips_nothing(original, restore):
    point = checkpoint(original)
    for partition in 0, 1:
        produce(original, "orders", ["lost"] * 5, partition)
    lost_id = Registry(original).register("lost", avro("Lost"))
    original.kill()

    restored = restore(point)

    for partition, position in (0, 15), (1, 5):
        produce(restored, "orders", numbers(100, 120), partition)
        assert first_value_from(restored, partition, position) == "100"
    assert Registry(restored).register("new", avro("New")) > lost_id
    create_topic(restored, "fresh")
    produce(restored, "fresh", ["first"])
    assert read(restored, "fresh") == [(0, None, "first")]


@pytest.mark.parametrize("backup_goes_on", [True, pytest.param(False, marks=pytest.mark.nightly)])
def test_a_partition_that_is_added_again_skips_its_offsets(original, restore, backup_goes_on):
    point = checkpoint(original)
    call(original, "topic", "alter", "orders", "--partitions", "3")
    produce(original, "orders", ["lost"] * 5, 2)
    original.kill()
    restored = restore(point)
    if not backup_goes_on:
        call(restored, "remote", "disable", "--yes")

    call(restored, "topic", "alter", "orders", "--partitions", "3")

    produce(restored, "orders", numbers(100, 120), 2)
    assert first_value_from(restored, 2, 5) == "100"
    assert figures(restored, "topic", "describe", "orders")["records"] == 30
    if backup_goes_on:
        checkpoint(restored)


@pytest.mark.nightly
def test_an_added_partition_of_a_restored_cluster_skips_on_every_replica(tmp_path, original, backup):
    checkpoint(original)
    original.kill()
    cluster = Cluster(tmp_path, backup.settings)
    with cluster.etcd:
        backup.restore(cluster)
    with cluster:
        cluster.call("remote", "status", "--wait")
        cluster.call("cluster", "move", "orders", "--to", "1,2,3")
        cluster.call("topic", "alter", "orders", "--partitions", "3")
        produce(cluster, "orders", ["first"], 2)
        cluster.heal()
        cluster.kill([cluster.brokers[describe_topic(cluster, "orders")["partitions"][2]["leader"] - 1]])
        produce(cluster, "orders", ["second"], 2)
        offsets = [offset for offset, _, _ in read(cluster, "orders", 2)]
        assert offsets[0] > backups.ASSUMED_GROWTH and offsets[1:] == [offsets[0] + 1]


@pytest.mark.nightly
def test_a_mirror_that_is_promoted_again_skips_its_offsets(original, restore, make_broker, backup):
    source = make_broker("source").start()
    create_topic(source, "t")
    produce(source, "t", numbers(0, 3))
    mirrors.create(source, original, "t")
    mirrors.wait_for_end([source], original)
    point = checkpoint(original)
    mirrors.promote(original)
    produce(original, "t", ["lost"] * 5)
    lost_end = read(original, "t")[-1][0] + 1
    original.kill()
    restored = restore(point)

    mirrors.promote(restored, "--now")

    produce(restored, "t", ["new"])
    restored.restart_after_kill()
    *mirrored, (offset, _, value) = read(restored, "t")
    assert [offset for offset, _, _ in mirrored] == [0, 1, 2] and value == "new" and offset >= lost_end
    # One offset has the marker of the promotion.
    assert figures(restored, "topic", "describe", "t")["records"] == 5
    checkpoint(restored)


@pytest.mark.nightly
def test_a_restore_goes_beyond_one_without_a_pin(original, restore):
    point = checkpoint(original)
    original.kill()
    offsets = []
    for arguments in ["--no-pin"], []:
        restored = restore(point, *arguments)
        produce(restored, "orders", ["new"])
        offsets.append(read(restored, "orders")[-1][0])
        restored.kill()
    assert offsets[1] >= offsets[0] + backups.ASSUMED_GROWTH


@pytest.mark.parametrize("options", ["", pytest.param("--group readers", marks=pytest.mark.nightly)])
def test_a_consumer_goes_on_in_a_restored_topic(make_broker, backup, options):
    original = make_broker(settings=backup.settings | queues.SETTINGS | {"auto.create.topics.enable": "false"}).start()
    create_topic(original, "orders")
    produce(original, "orders", numbers(0, 10))
    command = f"consume orders --from beginning -b {original.address} {options}"
    with Program(BINARY, *command.split()) as reader:
        reader.wait_for("^9$")
        if options:
            wait_until(lambda: figures(original, "group", "describe", "readers")["partitions"][0]["committed"] == 10)
        checkpoint(original)
        produce(original, "orders", ["lost"])
        reader.wait_for("^lost$")
        call(original, "topic", "delete", "orders", "--yes")
        call(original, "remote", "restore", "--topic", "orders", "--yes")
        produce(original, "orders", ["new"])
        reader.wait_for("^new$")
        assert reader.lines.count("0") == 1, reader.lines


@pytest.mark.nightly
def test_each_restore_goes_beyond_all_before_it(original, restore):
    """The last gap is more than one batch or one segment can span."""
    Registry(original).register("kept", avro("Kept"))
    first_point = checkpoint(original)
    original.kill()
    used = []

    def use(broker, name):
        produce(broker, "orders", [name])
        schema_id = Registry(broker).register(name, avro(name))
        used.append((read(broker, "orders")[-1][0], schema_id, mirrors.leader_epoch(broker, "orders")))

    first = restore(first_point)
    use(first, "first")
    second_point = checkpoint(first)
    first.kill()
    second = restore(second_point)
    use(second, "second")
    assert values(second, "orders") == [*numbers(0, 10), "first", "second"]
    assert figures(second, "topic", "describe", "orders")["records"] == 12
    second.kill()
    third = restore(first_point)
    use(third, "third")

    for column in zip(*used, strict=True):
        assert list(column) == sorted(set(column)), used
    third.restart_after_kill()
    assert values(third, "orders") == [*numbers(0, 10), "third"]
    checkpoint(third)


def test_counts_leave_out_the_skipped_offsets(original, restore):
    backups.commit(original, "billing", "orders", 7)
    point = checkpoint(original)
    original.kill()
    restored = restore(point)
    assert figures(restored, "group", "describe", "billing")["lag"] == 3
    assert call(restored, "consume", "orders", "--from", "-2", "--until-end").split() == ["8", "9"]

    produce(restored, "orders", numbers(10, 14))

    assert figures(restored, "topic", "describe", "orders")["records"] == 14
    report = figures(restored, "group", "describe", "billing")
    assert (report["lag"], report["uncommitted"]) == (7, 0)
    api = Api(restored)
    assert [(group["lag"], group["uncommitted"]) for group in api.items("/groups")] == [(7, 0)]
    assert queues.numbers(api.search("orders", filter="offset >= 0", order="newest")) == list(range(13, -1, -1))
    assert "the whole of 2 partitions" in call(restored, "topic", "analyze", "orders")
    assert "would delete up to 14 records" in call(restored, "topic", "trim", "orders", "--all", "--dry-run")
    series = 'kafka_consumergroup_lag_sum{consumergroup="billing",topic="orders"}'
    assert f"{series} 7\n" in wait_for_value(lambda: queues.metrics(restored), lambda text: series in text)
    call(restored, "group", "reset-offsets", "billing", "--topic", "orders:0", "--shift-by", "5", "--execute")
    assert figures(restored, "group", "describe", "billing")["lag"] == 2


def test_a_queue_goes_on_and_counts_only_jobs(original, restore):
    queue = queues.Queue(original)
    queue.add(range(6))
    queues.acknowledge(original, reject=queues.take(original, 2))
    wait_until(lambda: len(queue.letters()) == 2 and queue.describe()["lag"] == 4)
    point = checkpoint(original)
    original.kill()

    queue.servers = restored = restore(point)

    assert queue.describe()["lag"] == 4
    assert "older record" not in call(restored, "group", "dead-letters", "workers")
    call(restored, "topic", "trim", "jobs", "--all", "--yes")
    assert queues.state(queue)["deleted"] == 4
    produce(restored, "jobs", ["6"])
    jobs = queues.take(restored, 1)
    assert queues.numbers(jobs) == [6]
    queues.acknowledge(restored, accept=jobs)
    queue.await_end()
    assert queues.state(queue)["deleted"] == 4


@pytest.mark.nightly
def test_transactions_and_a_mirror_work_across_the_gap(original, restore, make_broker):
    point = checkpoint(original)
    original.kill()
    restored = restore(point)
    writer = backups.producer(restored, **{"transactional.id": "writer"})
    writer.init_transactions(60)
    for value, end in ("aborted", writer.abort_transaction), ("committed", writer.commit_transaction):
        writer.begin_transaction()
        writer.produce("orders", value, partition=0)
        writer.flush(60)
        end(60)
    target = make_broker("target").start()

    mirrors.create(restored, target, "orders")

    wait_until(lambda: values(restored, "orders") == [*numbers(0, 10), "committed"])
    mirrors.wait_for_end([restored], target)
    assert read(target, "orders") == read(restored, "orders")
    counts = [figures(broker, "topic", "describe", "orders")["records"] for broker in (restored, target)]
    assert counts[0] == counts[1] < 20


def test_a_restored_topic_counts_only_its_records(original):
    checkpoint(original)
    produce(original, "orders", ["lost"] * 20)
    call(original, "topic", "delete", "orders", "--yes")
    call(original, "remote", "restore", "--topic", "orders", "--yes")
    # One offset has the marker that makes the partition forget its producers.
    assert figures(original, "topic", "describe", "orders")["records"] == 11


def test_turning_tiering_off_keeps_what_a_restore_has_left_in_the_bucket(original, restore):
    call(original, "config", "set", "--topic", "orders", "remote.storage.enable=true")
    point = checkpoint(original)
    original.kill()
    restored = restore(point)

    call(
        restored,
        "config",
        "set",
        "--topic",
        "orders",
        "remote.storage.enable=false",
        "remote.log.delete.on.disable=true",
    )
    checkpoint(restored)

    assert "may still need the bucket" in run(restored, "remote", "disable", "--yes", status=1).stderr
    restored.restart_after_kill()
    assert values(restored, "orders") == numbers(0, 10)
    call(restored, "topic", "trim", "orders", "--all", "--yes")
    checkpoint(restored)
    call(restored, "remote", "disable", "--yes")


def test_a_claim_begins_the_backup_after_a_restore_without_a_pin(original, restore, backup):
    call(original, "config", "set", "--topic", "orders", *backups.TIERED_ARGUMENTS)
    point = checkpoint(original)
    original.kill()
    restored = restore(point, "--no-pin")
    assert "has no store" in run(restored, "remote", "checkpoint", "--retry-for", "0", status=1).stderr

    call(restored, "remote", "claim")

    claimed = checkpoint(restored)
    assert (backup.folder / point["store"] / "pins" / claimed["store"]).exists()
    restored.kill()
    assert values(restore(claimed), "orders") == numbers(0, 10)


@pytest.mark.nightly
def test_compaction_and_retention_pass_the_gap(make_broker, backup, original):
    create_topic(original, "state", **{"cleanup.policy": "compact"})
    produce(original, "state", ["a1", "b1"], key=lambda value: value[0])
    checkpoint(original)
    original.kill()
    restored = make_broker("restored", settings=backup.settings | backups.QUICK_CLEANING)
    backup.restore(restored)
    await_recovery(restored.start())
    call(restored, "config", "set", "--topic", "state", "segment.ms=1", "min.cleanable.dirty.ratio=0")
    call(restored, "config", "set", "--topic", "orders", "retention.ms=1")

    def is_compacted():
        produce(restored, "state", ["a2"], key=lambda value: value[0])
        checkpoint(restored)
        return "a1" not in values(restored, "state")

    wait_until(is_compacted)
    wait_until(lambda: values(restored, "orders") == [])
    restored.restart_after_kill()
    assert set(values(restored, "state")) == {"b1", "a2"}
    assert figures(restored, "topic", "describe", "orders")["records"] == 0


def test_the_limit_of_a_restored_queue_counts_only_its_backlog(original, restore):
    def write(broker, topic, count):
        return martlet("produce", topic, broker=broker, input=("x" * 2_000 + "\n") * count)

    def await_refusal(broker, topic):
        wait_until(lambda: "The queue is full" in write(broker, topic, 1).stderr, interval=0.2)

    call(original, "queue", "create", "jobs", "--group", "workers")
    call(original, "queue", "create", "stuck")
    for topic in "jobs", "stuck":
        write(original, topic, 100)
    queues.acknowledge(original, accept=queues.take(original, 99))
    for topic in "jobs", "stuck":
        call(original, "config", "set", "--topic", topic, "retention.bytes=100000")
    restored = restore(checkpoint(original))

    # This shows that the broker has measured its queues.
    await_refusal(restored, "stuck")
    assert write(restored, "jobs", 1).returncode == 0
    queues.acknowledge(restored, accept=queues.take(restored, 2))
    write(restored, "jobs", 75)
    await_refusal(restored, "jobs")
