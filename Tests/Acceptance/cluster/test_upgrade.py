"""A cluster of an earlier version is upgraded one broker at a time while it serves (docs/operate/UPGRADES.md).

EARLIER_MARTLET names the release of commit 8023af66, or of a later one.
"""

import random

import pytest

from testkit import cli, clusters, history, mirrors, registries
from testkit.selection import SEED, need
from testkit.waiting import wait_until
from testkit.write_ahead_log import PARTITIONS, check_rounds, produce_until_logged

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
SETTINGS = registries.SETTINGS | {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


def use_every_feature(cluster, source, step):
    """Through each broker, so that old and new ones forward to each other."""
    mirrors.write(source, "mirrored", f"step {step}")
    for node, broker in enumerate(cluster.brokers):
        name = f"step{step}node{node}"
        registries.Registry(broker).register(name, registries.avro(name))
        cli.call(broker, "acl", "grant", name, "read", "events")
        cli.call(broker, "group", "reset-offsets", name, "--topic", "events", "--to-earliest", "--execute")
        mirrors.wait_for_end([source], broker)


def test_a_running_cluster_keeps_records_offsets_rights_schemas_and_its_mirror(tmp_path, make_broker):
    cluster, written, chance = clusters.Cluster(tmp_path, SETTINGS), history.History(), random.Random(SEED)
    for broker in cluster.brokers:
        broker.binary = need("EARLIER_MARTLET")
    source = make_broker("source").start()
    cli.call(source, "topic", "create", "mirrored")
    with cluster:
        cluster.call("topic", "create", "events")
        mirrors.create(source, cluster, "mirrored")
        with history.Writers(written, cluster.address, ["events"], chance.random()):
            use_every_feature(cluster, source, 0)
            for step, broker in enumerate(chance.sample(cluster.brokers, 3), 1):
                assert broker.stop() == 0
                del broker.binary
                broker.start()
                cluster.heal()
                use_every_feature(cluster, source, step)
        start, read = history.read_committed(cluster, "events")
        assert start == 0 and read
        written.check("events", read, start, is_compacted=False, has_all_tombstones=True)
        assert mirrors.batches(cluster.brokers, "mirrored") == mirrors.batches([source], "mirrored")
        names = [f"step{step}node{node}" for step in range(4) for node in range(3)]
        for broker in cluster.brokers:
            wait_until(lambda: registries.Registry(broker).get("/subjects") == names, seconds=120)
            for listing in ("acl", "group"):
                wait_until(lambda: all(name in cli.call(broker, listing, "list") for name in names), seconds=120)


def test_the_earlier_version_opens_a_directory_after_a_crash_and_after_a_stop(broker):
    cli.call(broker, "topic", "create", "keyed", "--partitions", str(PARTITIONS))
    rounds = produce_until_logged(broker.address, broker)
    broker.kill()
    broker.binary = need("EARLIER_MARTLET")
    broker.start()
    assert "replayed the write-ahead log" in broker.log_text()
    check_rounds(broker.address, rounds)
    broker.kill()
    del broker.binary
    assert broker.start().stop() == 0
    broker.binary = need("EARLIER_MARTLET")
    check_rounds(broker.start().address, rounds)
