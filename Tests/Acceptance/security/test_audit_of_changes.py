"""The audit says who requested a change before that change is made."""

import json

import pytest

from testkit import clients, registries, transactions
from testkit.gray_failures import SickDisk
from testkit.hostile import Peer
from testkit.transaction_protocol import Request
from testkit.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.martlet
BROKER_LOGGER = 8
ROOT_LEVEL = {"resourceType": BROKER_LOGGER, "resourceName": "1", "configs": [{"name": "root", "value": "WARN"}]}
REQUESTS = {
    "delete topic old": Request("DeleteTopics", 4, topicNames=["old"], timeoutMs=60_000),
    "create topic new": Request("Metadata", 4, topics=[{"name": "new"}], allowAutoTopicCreation=True),
    "add partition old-1": Request("CreatePartitions", 2, topics=[{"name": "old", "count": 2, "assignments": None}]),
    "set logger root to WARN": Request("IncrementalAlterConfigs", 1, resources=[ROOT_LEVEL]),
}
CREATIONS_OF_THE_AUDIT = {
    "CreateTopics": Request(
        "CreateTopics", 5, topics=[{"name": "audit", "numPartitions": 1, "replicationFactor": 1}], timeoutMs=60_000
    ),
    "Metadata": Request("Metadata", 4, topics=[{"name": "audit"}], allowAutoTopicCreation=True),
}


def stages(audit, change):
    lines = map(json.loads, audit.read_text().split("\n")[:-1])
    return [line["message"] for line in lines if change in line["change"]]


@pytest.mark.parametrize("change", REQUESTS)
def test_a_crash_during_a_change_leaves_its_request_in_the_audit(make_broker, tmp_path, change):
    broker = make_broker(settings={"auto.create.topics.enable": "true"})
    disk = SickDisk(broker)
    clients.create_topic(broker.start(), "old")
    broker.stop()
    audit = tmp_path / "audit"
    broker.settings["martlet.audit.file"] = audit
    peer = Peer(broker.start())
    with disk.hung():
        peer.send(REQUESTS[change].frame)
        wait_until(lambda: stages(audit, change))
        broker.kill()
    assert stages(audit, change) == ["change requested"]
    # The line was never synced, so the change had not begun.
    topics = Request("Metadata", 4, topics=None).done(Peer(broker.start()))["topics"]
    assert {topic["name"]: len(topic["partitions"]) for topic in topics} == {"old": 1}


def test_a_change_of_the_registry_is_announced(make_broker, tmp_path):
    audit = tmp_path / "audit"
    broker = make_broker(settings=registries.SETTINGS | {"martlet.audit.file": audit}).start()
    registries.Registry(broker).call("POST", "/subjects/orders/versions", {"schema": '"int"'})
    broker.stop()
    assert stages(audit, "'orders'") == ["change requested", "changed"]


@pytest.mark.nightly
def test_changes_are_logged_and_made_while_the_disk_of_the_audit_is_full(make_broker):
    broker = make_broker(settings={"martlet.audit.file": "/dev/full"}).start()
    clients.create_topic(broker, "old")
    REQUESTS["delete topic old"].done(Peer(broker))
    broker.kill()
    for change in ("create topic old", "delete topic old"):
        assert any(change in line and "User:ANONYMOUS" in line for line in broker.log_text().splitlines())


@pytest.mark.parametrize("api", CREATIONS_OF_THE_AUDIT)
def test_a_request_for_the_topic_of_the_audit_is_stored_in_that_topic(make_broker, api):
    broker = make_broker(settings={"martlet.audit.topic": "audit", "auto.create.topics.enable": "true"}).start()
    CREATIONS_OF_THE_AUDIT[api].call(Peer(broker))
    transactions.settled_ends([broker], "audit")
    with transactions.Reader(broker, "audit") as reader:
        first = json.loads(wait_for_value(lambda: reader.values[0], bool)[0])
    assert (first["message"], first["request"], first["change"]) == ("change requested", api, "create topic audit")
    assert "the audit cannot be stored" not in broker.log_text()
