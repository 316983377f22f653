"""`martlet remote restore --topic` on three brokers with three shards each, TLS, logins and ACLs, under kills."""

import contextlib
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaException, TopicPartition

from testkit import backups, queues
from testkit.backups import Backup, committed, numbers, produce, read
from testkit.certificates import Identity
from testkit.cli import Terminal
from testkit.clients import Background
from testkit.clusters import Etcd
from testkit.sasl import jaas
from testkit.secured import AUTHORIZER, Secured, password_of
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

PARTITIONS = 6
RECORDS = 5_000
POSITION = 3_000
RESTORE = ("remote", "restore", "--topic", "orders")
USERS = {f"user_{name}": password_of(name) for name in ("admin", "broker", "stranger")}
SETTINGS = AUTHORIZER | {
    "martlet.shards": 3,
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "group.initial.rebalance.delay.ms": 0,
    "inter.broker.listener.name": "SASL_SSL",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.sasl_ssl.plain.sasl.jaas.config": jaas(
        "Plain", username="broker", password=password_of("broker"), **USERS
    ),
}


class SecuredCluster:
    def __init__(self, folder, etcd):
        self.backup = Backup.in_directory(folder / "bucket", interval_ms=1_000)
        authority = Identity(folder)
        self.brokers = []
        for node in (1, 2, 3):
            own = {
                "node.id": node,
                "martlet.metadata.store": etcd.store,
                "martlet.audit.file": folder / f"audit-{node}",
            }
            settings = SETTINGS | self.backup.settings | own
            self.brokers.append(Secured(folder / f"broker-{node}", settings, ["SASL_SSL"], authority))
        self.address = ",".join(broker.address_of("SASL_SSL") for broker in self.brokers)
        self.client_settings = self.login("admin")

    def login(self, user):
        return self.brokers[0].client(user=user) | {"sasl.mechanism": "PLAIN", "bootstrap.servers": self.address}

    def call(self, *arguments):
        return self.brokers[0].call(*arguments, client=self.client_settings)

    def restoring(self):
        return Terminal(*RESTORE, "--command-config", self.brokers[0].file(self.client_settings))

    def metadata(self):
        return backups.producer(self).list_topics(timeout=60)

    def queue_lag(self):
        return json.loads(self.call("group", "describe", "workers", "--json"))["partitions"][0]["lag"]

    def kill(self, node):
        """Returns the broker when the others have noticed."""
        self.brokers[node - 1].kill()
        wait_until(lambda: node not in self.metadata().brokers)
        return self.brokers[node - 1]


@pytest.fixture
def cluster(request, tmp_path):
    with contextlib.ExitStack() as stack:
        made = SecuredCluster(tmp_path, stack.enter_context(Etcd(tmp_path)))
        request.node.brokers = [stack.push(broker) for broker in made.brokers]
        with ThreadPoolExecutor() as pool:
            list(pool.map(Secured.start, made.brokers))
        yield made


def make_point(cluster):
    return json.loads(cluster.call("remote", "checkpoint", "--json"))["point"]


@contextlib.contextmanager
def running_member(cluster, protocol, has_begun):
    """Yields the places of the records that it gets. Without an offset it would skip to the end.

    It subscribes to `orders` too when the event `has_begun` is set.
    """
    settings = {"group.protocol": protocol, "auto.offset.reset": "latest", "topic.metadata.refresh.interval.ms": 300}
    member = backups.consumer(cluster, protocol, **settings)
    member.subscribe(["other"])
    places = set()
    is_ending = threading.Event()

    def consume():
        reads_orders = False
        while not is_ending.is_set():
            if has_begun.is_set() and not reads_orders:
                member.subscribe(["orders", "other"])
                reads_orders = True
            records = member.consume(1_000, 0.2)
            places.update((each.topic(), each.partition(), each.offset()) for each in records if not each.error())
        member.close()

    thread = Background(consume)
    try:
        wait_until(lambda: places)
        yield places
    finally:
        is_ending.set()
        thread.finish()


def test_running_groups_get_every_unread_record_although_everything_is_killed(cluster, tmp_path):
    groups = ["classic", "consumer"]
    cluster.call("topic", "create", "orders", "other", "--partitions", str(PARTITIONS))
    produce(cluster, "other", numbers(0, 3))
    for partition in range(PARTITIONS):
        produce(cluster, "orders", [*numbers(1, RECORDS), f"<intact {partition}>"], partition)
    for group in groups:
        offsets = [TopicPartition("orders", partition, POSITION) for partition in range(PARTITIONS)]
        with contextlib.closing(backups.consumer(cluster, group)) as client:
            client.commit(offsets=[*offsets, TopicPartition("other", 0, 1)], asynchronous=False)
    before = [read(cluster, "orders", partition) for partition in range(PARTITIONS)]
    cluster.call("remote", "checkpoint")
    cluster.call("topic", "delete", "orders")
    for group in groups:
        backups.commit(cluster, group, "other", 2)
    cluster.call("acl", "grant", "stranger", "reader", "orders", "--cluster")
    denied = cluster.brokers[0].run(*RESTORE, "--dry-run", client=cluster.login("stranger"))
    assert "CLUSTER_AUTHORIZATION_FAILED" in denied.stderr

    has_begun = threading.Event()
    with (
        running_member(cluster, "classic", has_begun) as classic,
        running_member(cluster, "consumer", has_begun) as modern,
    ):
        # One partition cannot be downloaded, and no coordinator can write.
        cluster.backup.overwrite(b"<intact 0>", b"<broken 0>")
        controller = cluster.metadata().controller_id
        absent = cluster.kill(controller % 3 + 1)
        cluster.call("config", "set", "--topic", "__consumer_offsets", "min.insync.replicas=3")
        with cluster.restoring() as terminal:
            terminal.read_until("waiting: ")
            terminal.read_until("the coordinator of group")
        assert not cluster.metadata().topics["orders"].partitions
        has_begun.set()
        former_controller = cluster.kill(controller)
        absent.start()
        cluster.call("config", "unset", "--topic", "__consumer_offsets", "min.insync.replicas")
        wait_until(lambda: cluster.metadata().topics["orders"].partitions)
        former_controller.start()
        cluster.call("remote", "checkpoint")

        with cluster.restoring() as terminal:
            terminal.read_until("orders-0 cannot recover")
            cluster.kill(cluster.metadata().topics["orders"].partitions[1].leader).start()
            assert classic == modern == {("other", 0, 2)}
            cluster.backup.overwrite(b"<broken 0>", b"<intact 0>")
            terminal.read_until("restored orders", within=120)
        unread = {
            ("orders", partition, offset) for partition in range(PARTITIONS) for offset in range(POSITION, RECORDS)
        }
        expected = unread | {("other", 0, 2)}
        wait_until(lambda: classic == modern == expected, 120, what=lambda: (len(classic), len(modern)))

    assert [committed(cluster, group, "other") for group in groups] == [[2], [2]]
    cluster.kill(cluster.metadata().topics["orders"].partitions[0].leader)
    assert [read(cluster, "orders", partition) for partition in range(PARTITIONS)] == before
    produce(cluster, "orders", ["later"])
    cluster.backup.verify("--read", "--point", make_point(cluster))
    audit = "".join(path.read_text() for path in tmp_path.glob("audit-*")).splitlines()
    lines = [json.loads(line) for line in audit if "restore topic orders" in line]
    assert [line["message"] for line in lines] == ["change requested", "changed"]
    assert {line["principal"] for line in lines} == {"User:admin"}


def test_a_leader_serves_all_records_alone_and_may_be_killed_before_its_followers_have_them(cluster):
    cluster.call("topic", "create", "orders")
    written = [*numbers(1, RECORDS), "<intact>"]
    produce(cluster, "orders", written)
    cluster.call("remote", "checkpoint")
    cluster.call("topic", "delete", "orders")
    cluster.backup.overwrite(b"<intact>", b"<broken>")
    with cluster.restoring() as terminal:
        terminal.read_until("orders-0 cannot recover")
        leader = cluster.metadata().topics["orders"].partitions[0].leader
        followers = [cluster.kill(node) for node in (1, 2, 3) if node != leader]
        cluster.backup.overwrite(b"<broken>", b"<intact>")
        terminal.read_until("restored orders", within=120)
    assert backups.values(cluster, "orders") == written
    # The closing marker is not replicated yet. The leader names no end, rather than one that is too low (KIP-207).
    with (
        contextlib.closing(backups.consumer(cluster)) as client,
        pytest.raises(KafkaException, match="OFFSET_NOT_AVAIL"),
    ):
        client.get_watermark_offsets(TopicPartition("orders", 0), 60)

    cluster.brokers[leader - 1].kill()
    for follower in followers:
        follower.start()
    wait_until(lambda: leader not in cluster.metadata().brokers)
    assert cluster.metadata().topics["orders"].partitions[0].leader == -1
    cluster.brokers[leader - 1].start()
    produce(cluster, "orders", ["later"])
    assert backups.values(cluster, "orders") == [*written, "later"]


@pytest.mark.parametrize("is_end_known", [True, False])
def test_workers_followers_and_the_backup_pass_the_skipped_offsets(cluster, is_end_known):
    cluster.call("topic", "create", "jobs", "--replication-factor", "2", "--config", "min.insync.replicas=1")
    cluster.call("group", "reset-offsets", "workers", "--type=share", "--topic=jobs", "--to-earliest", "--execute")
    produce(cluster, "jobs", numbers(0, 3))
    point = make_point(cluster)
    produce(cluster, "jobs", numbers(3, 10))
    cluster.call("remote", "checkpoint")
    replicas = cluster.metadata().topics["jobs"].partitions[0].replicas
    absent = [] if is_end_known else [cluster.kill(node) for node in replicas]
    cluster.call("topic", "delete", "jobs")
    for broker in absent:
        broker.start()
    cluster.call("cluster", "brokers", "--wait")
    cluster.call("remote", "restore", "--topic", "jobs", "--point", point)

    worker = queues.consumer(cluster.address, **cluster.client_settings)
    assert queues.work(worker, 3) == queues.first(range(3))
    wait_until(lambda: not list(worker.poll(0.2)) and cluster.queue_lag() == 0)
    produce(cluster, "jobs", ["10"])
    assert queues.work(worker, 1) == queues.first([10])
    worker.close()
    cluster.backup.verify("--read", "--point", make_point(cluster))
    cluster.kill(cluster.metadata().topics["jobs"].partitions[0].leader)
    # The marker that makes the partition forget its producers takes one offset.
    next_offset = 11 if is_end_known else 1_000_000_011
    assert [offset for offset, _, _ in read(cluster, "jobs")] == [0, 1, 2, next_offset]
    assert cluster.call("consume", "jobs", "--until-end").split() == ["0", "1", "2", "10"]


def epoch_of_next_record(cluster, partition=0):
    """Writes a record to a partition of "orders", and returns the leader epoch that a consumer gets with it."""
    produce(cluster, "orders", ["later"], partition=partition)
    offset, _, _ = read(cluster, "orders", partition)[-1]
    with contextlib.closing(backups.consumer(cluster)) as client:
        client.assign([TopicPartition("orders", partition, offset)])
        return client.poll(60).leader_epoch()


def delete_and_restore(cluster, point):
    cluster.call("topic", "delete", "orders")
    cluster.call(*RESTORE, "--point", point)


def test_a_second_restore_of_a_point_has_a_higher_leader_epoch(cluster):
    cluster.call("topic", "create", "orders")
    produce(cluster, "orders", ["first"])
    point = make_point(cluster)
    epochs = []
    for _ in range(2):
        delete_and_restore(cluster, point)
        epochs.append(epoch_of_next_record(cluster))
    assert epochs[0] < epochs[1]


def test_a_restore_from_an_older_point_has_a_higher_leader_epoch_than_the_restores_since(cluster):
    cluster.call("topic", "create", "orders")
    produce(cluster, "orders", ["first"])
    oldest = make_point(cluster)
    delete_and_restore(cluster, oldest)
    delete_and_restore(cluster, make_point(cluster))
    before = epoch_of_next_record(cluster)
    delete_and_restore(cluster, oldest)
    assert epoch_of_next_record(cluster) > before


def test_a_restore_raises_the_leader_epoch_of_a_partition_that_was_added_after_its_point(cluster):
    cluster.call("topic", "create", "orders")
    produce(cluster, "orders", ["first"])
    # This restore puts the epoch ahead of the clock.
    delete_and_restore(cluster, make_point(cluster))
    point = make_point(cluster)
    cluster.call("topic", "alter", "orders", "--partitions", "2")
    before = epoch_of_next_record(cluster, partition=1)
    delete_and_restore(cluster, point)
    assert epoch_of_next_record(cluster, partition=1) > before
