"""What Kafka 4.4 adds to the protocol. No client of that release is at hand, so the tests send its requests."""

import json
import struct

import pytest

from testkit import cli, hostile, upgrades
from testkit.authorization import DENY, rule, rule_filter, staged
from testkit.brokers import Martlet
from testkit.cli import martlet
from testkit.codec import sized
from testkit.http_api import Api, refusal
from testkit.selection import need
from testkit.streams_protocol import (
    AVAILABLE,
    LEAVE,
    LEAVE_FOR_A_WHILE,
    NOT_REQUESTED,
    NOT_STORED,
    PROCESSOR,
    SOURCE,
    WORD_COUNT,
    StreamsMember,
    describing,
    description,
    node,
)
from testkit.transaction_protocol import Producer, Request, errors
from testkit.waiting import wait_for_value

pytestmark = pytest.mark.martlet

ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED = 22, 25, 29, 30, 31
UNSUPPORTED_VERSION, INVALID_REQUEST, GROUP_ID_NOT_FOUND, INVALID_UPDATE_VERSION = 35, 42, 69, 95
UNKNOWN_TOPIC_ID, UNRELEASED_INSTANCE_ID, STALE_MEMBER_EPOCH, REBOOTSTRAP_REQUIRED = 100, 111, 113, 129
DESCRIPTION_UPDATE_FAILED, CONTROLLER_ID_NOT_REGISTERED = 135, 136
MISSING_CLIENT_TAGS = 6
UPGRADE, SAFE_DOWNGRADE = 1, 2
SETTINGS = {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.streams.initial.rebalance.delay.ms": 0,
    "group.streams.assignment.interval.ms": 0,
    "martlet.http.listeners": "127.0.0.1:0",
}


@pytest.fixture
def broker(make_broker):
    broker = make_broker(settings=SETTINGS).start()
    martlet("topic", "create", "lines", "--partitions", "2", broker=broker, status=0)
    return broker


@pytest.fixture
def peer(broker):
    with hostile.Peer(broker) as peer:
        yield peer


@pytest.fixture(scope="module")
def stage(tmp_path_factory):
    with staged(Martlet, tmp_path_factory.mktemp("stage")) as stage:
        stage.arrange("CreateTopics", 7, topics=[{"name": "lines", "numPartitions": 1, "replicationFactor": 1}])
        yield stage


def topic_id(peer, name):
    return Request("Metadata", 12, topics=[{"name": name}]).done(peer)["topics"][0]["topicId"]


def described(peer, with_topology=True):
    return describing(with_topology).done(peer)["groups"][0]


def changing_features(levels, kind=UPGRADE):
    rows = [{"feature": name, "maxVersionLevel": level, "upgradeType": kind} for name, level in levels.items()]
    return Request("UpdateFeatures", 2, featureUpdates=rows)


def features(peer):
    response = Request("ApiVersions", 5, clientSoftwareName="test", clientSoftwareVersion="1").done(peer)
    return {row["name"]: row["maxVersionLevel"] for row in response["finalizedFeatures"]}


def test_a_command_raises_and_lowers_the_levels(make_broker):
    broker = make_broker().start()

    def set_features(*words, status=0):
        return cli.run(broker, "cluster", "set-features", *words, status=status)

    def levels():
        shown = json.loads(cli.call(broker, "cluster", "describe", "--json"))["features"]
        return [each["level"] for each in shown if each["name"] in ("metadata.version", "share.version")]

    assert "can get level 33" in set_features("metadata.version=33", "--dry-run").stdout
    assert "only supports versions 0-2" in set_features("metadata.version=33", "share.version=3", status=1).stderr
    assert "is not FEATURE=LEVEL" in set_features("metadata.version=4.4", status=2).stderr
    assert levels() == [30, 1]
    set_features("metadata.version=33", "share.version=2")
    assert levels() == [33, 2]
    set_features("metadata.version=30", status=1)
    set_features("--downgrade", "metadata.version=30", "share.version=1")
    assert levels() == [30, 1]


def test_the_new_versions_have_the_bytes_of_kafkas_definitions(peer):
    """Both directions are spelled out here, so that a mistake in the folder `Protocol` cannot hide on both sides."""

    def text(content):
        return bytes([len(content) + 1]) + content.encode()

    def array(*elements):
        return bytes([len(elements) + 1]) + b"".join(elements)

    def call(key, version, *fields):
        """The response without its correlation id."""
        header = struct.pack(">hhih", key, version, 1, -1) + tags
        return bytes(peer.call(sized(header + b"".join(fields) + tags))[4:])

    def int16(value):
        return struct.pack(">h", value)

    def int32(value):
        return struct.pack(">i", value)

    null = tags = b"\0"
    start = tags + int32(0)  # The end of a response's header, and the throttle time.

    response = call(18, 5, text("test"), text("1"), text("another"), int32(1))
    assert response == int16(REBOOTSTRAP_REQUIRED) + array() + int32(0) + tags

    member = StreamsMember(peer)
    member.join()
    unchanged = [null, null, int32(-1), b"\xff", null * 4, b"\xff", null * 3, b"\0"]
    response = call(88, 1, text("counter"), text("first"), int32(member.epoch), int32(0), *unchanged)
    intervals = int32(5_000) + int32(60_000) + struct.pack(">q", 10_000)
    accepted = start + int16(0) + null + text("first") + int32(member.epoch) + intervals
    assert response == accepted + array() + null * 3 + b"\0" + int32(0) + null + tags

    source = text("in") + b"\1" + array(text("lines")) + null + array() + array(text("out")) + tags
    sink = text("out") + b"\3" + array() + text("counts") + array() + array() + tags
    topology = array(text("0") + array(source, sink) + tags) + array() + tags
    assert call(93, 0, text("counter"), text("first"), int32(0), topology) == start + int16(0) + null + tags
    response = call(89, 1, array(text("counter")), b"\0", b"\1")
    assert response.endswith(int32(-(2**31)) + b"\1" + topology + bytes([AVAILABLE]) + text("sticky") + tags + tags)

    response = call(42, 3, array(text("absent")))
    assert response == start + array(text("absent") + int16(GROUP_ID_NOT_FOUND) + null + tags) + tags

    unknown = bytes(range(16))
    offset = int32(0) + struct.pack(">q", 5) + int32(-1) + null + tags
    sender = [text("shop"), text("g"), struct.pack(">qh", 1, 0), int32(-1), text(""), null]
    response = call(28, 6, *sender, array(unknown + array(offset) + tags))
    assert response == start + array(unknown + array(int32(0) + int16(UNKNOWN_TOPIC_ID) + tags) + tags) + tags

    assert call(94, 0, int32(7)).startswith(start + int16(CONTROLLER_ID_NOT_REGISTERED))


def test_a_client_that_expects_another_broker_is_told_to_bootstrap_again(peer):
    cluster = Request("DescribeCluster", 0).done(peer)
    cluster_id, node_id = cluster["clusterId"], cluster["brokers"][0]["brokerId"]

    def error(**expected):
        request = Request("ApiVersions", 5, clientSoftwareName="test", clientSoftwareVersion="1", **expected)
        return request.call(peer)["errorCode"]

    assert error() == error(clusterId=cluster_id, nodeId=node_id) == 0
    assert error(clusterId=cluster_id, nodeId=node_id + 1) == REBOOTSTRAP_REQUIRED
    assert error(clusterId="another", nodeId=node_id) == REBOOTSTRAP_REQUIRED
    assert error(clusterId=cluster_id) == error(nodeId=node_id) == INVALID_REQUEST


def test_a_transaction_commits_offsets_by_topic_id(broker, peer):
    member = StreamsMember(peer)
    member.join()
    producer = Producer(broker, version=2)
    topics = [{"name": "lines", "topicId": topic_id(peer, "lines"), "partitions": [{"committedOffset": 7}]}]

    def commit(version, group="counter", epoch=member.epoch):
        return producer.request(
            "TxnOffsetCommit", version, groupId=group, memberId="first", generationId=epoch, topics=topics
        )

    assert commit(6).done(peer)["topics"][0]["topicId"] == topics[0]["topicId"]
    assert commit(6, epoch=member.epoch + 1).errors(peer) == {STALE_MEMBER_EPOCH}
    assert commit(6, group="absent").errors(peer) == {GROUP_ID_NOT_FOUND}
    assert commit(5, epoch=member.epoch + 1).errors(peer) == {ILLEGAL_GENERATION}
    assert commit(5, group="absent").errors(peer) == {ILLEGAL_GENERATION}
    producer.finish(commit=True)

    def committed():
        return Request("OffsetFetch", 7, groupId="counter", topics=None).done(peer)["topics"]

    (topic,) = wait_for_value(committed, bool)
    assert (topic["name"], topic["partitions"][0]["committedOffset"]) == ("lines", 7)


def test_one_member_is_asked_for_the_description_which_lasts_as_long_as_its_group(broker, peer):
    first, second = StreamsMember(peer), StreamsMember(peer, "second")
    assert first.join()["topologyDescriptionRequired"]
    assert not second.join()["topologyDescriptionRequired"]
    assert described(peer)["topologyDescriptionStatus"] == NOT_STORED
    assert first.push(WORD_COUNT) == 0
    unrequested = described(peer, with_topology=False)
    assert (unrequested["topologyDescriptionStatus"], unrequested["topologyDescription"]) == (NOT_REQUESTED, None)

    broker.restart_after_kill()
    first.peer = second.peer = peer = hostile.Peer(broker)
    assert described(peer)["topologyDescription"] == WORD_COUNT
    assert not first.heartbeat()["topologyDescriptionRequired"]

    # An application that starts anew may have other processors.
    first.heartbeat(LEAVE)
    second.heartbeat(LEAVE)
    assert described(peer)["topologyDescription"] == WORD_COUNT
    assert first.join()["topologyDescriptionRequired"]
    first.heartbeat(LEAVE)

    Request("DeleteGroups", 3, groupsNames=["counter"]).done(peer)
    broker.restart_after_kill()
    first.peer = peer = hostile.Peer(broker)
    first.join()
    assert described(peer)["topologyDescriptionStatus"] == NOT_STORED


def test_a_new_coordinator_asks_for_a_description_that_never_came(broker, peer):
    member = StreamsMember(peer)
    member.join()
    assert not member.heartbeat()["topologyDescriptionRequired"]
    broker.restart_after_kill()
    member.peer = hostile.Peer(broker)
    assert member.heartbeat()["topologyDescriptionRequired"]


def test_a_refused_description_is_not_stored(peer):
    member = StreamsMember(peer)
    member.join()
    source = node("in", SOURCE)
    assert member.push(WORD_COUNT, memberId="stranger") == UNKNOWN_MEMBER_ID
    assert member.push(WORD_COUNT, groupId="absent") == GROUP_ID_NOT_FOUND
    assert member.push(WORD_COUNT, memberId="") == INVALID_REQUEST
    assert member.push(WORD_COUNT, topologyEpoch=1) == INVALID_REQUEST
    assert member.push(description([node("odd", 9)])) == INVALID_REQUEST
    assert member.push(description(global_stores=[(source, source)])) == INVALID_REQUEST
    assert member.push(description([node("n" * 1_000, PROCESSOR)] * 530)) == DESCRIPTION_UPDATE_FAILED
    assert described(peer)["topologyDescriptionStatus"] == NOT_STORED
    assert member.push(description([node("n" * 1_000, PROCESSOR)] * 510)) == 0


def test_the_http_api_has_the_topology(broker, peer):
    api = Api(broker)
    assert refusal(api.get, "/groups/counter/topology") == 404
    member = StreamsMember(peer)
    member.join()
    assert api.get("/groups/counter/topology") == {"described": False, "subtopologies": [], "globalStores": []}
    assert member.push(WORD_COUNT) == 0
    topology = api.get("/groups/counter/topology")
    assert [(each["type"], each["topics"], each["stores"]) for each in topology["subtopologies"][1]["nodes"]] == [
        ("source", ["counter-words-repartition"], []),
        ("processor", [], ["counts"]),
        ("sink", ["counts"], []),
    ]
    assert topology["globalStores"][0]["source"]["successors"] == ["stop-words-loader"]


def test_a_static_member_gets_its_tasks_back_without_a_rebalance(peer):
    first = StreamsMember(peer, instanceId="pod-0")
    tasks = first.join()["activeTasks"]
    assert tasks == [{"subtopologyId": "0", "partitions": [0, 1]}]
    offsets = [{"subtopologyId": "0", "partition": 0, "offset": 3}]
    epoch = first.heartbeat(taskOffsets=offsets, taskEndOffsets=offsets)["memberEpoch"]

    successor = StreamsMember(peer, "successor", instanceId="pod-0")
    assert successor.joining().errors(peer) == {UNRELEASED_INSTANCE_ID}
    first.heartbeat(LEAVE_FOR_A_WHILE)
    assert successor.join()["activeTasks"] == tasks
    assert successor.epoch == epoch
    assert [(each["memberId"], each["instanceId"]) for each in described(peer)["members"]] == [("successor", "pod-0")]


def test_the_new_settings(broker, peer):
    def change(kind, name, *settings):
        return martlet("config", "set", kind, name, *settings, broker=broker).returncode

    assert change("--topic", "lines", "remote.copy.lag.ms=60000", "remote.copy.lag.bytes=-1") == 0
    assert change("--group", "counter", "streams.assignor.name=com.example.Assignor") != 0
    settings = ["streams.assignor.name=sticky", "streams.acceptable.recovery.lag=5"]
    assert change("--group", "counter", *settings, "streams.rack.aware.assignment.tags=zone") == 0

    def statuses(response):
        return {row["statusCode"] for row in response["status"]}

    response = StreamsMember(peer).join()
    assert response["acceptableRecoveryLag"] == 5
    assert MISSING_CLIENT_TAGS in statuses(response)
    tagged = StreamsMember(peer, "tagged").join(clientTags=[{"key": "zone", "value": "a"}])
    assert MISSING_CLIENT_TAGS not in statuses(tagged)
    assert MISSING_CLIENT_TAGS not in statuses(StreamsMember(peer, "older", version=0).join())


def test_the_upgrade_of_features_lasts_and_can_be_taken_back(broker, peer):
    before, after = {"metadata.version": 30, "share.version": 1}, {"metadata.version": 33, "share.version": 2}
    assert features(peer).items() >= before.items()
    assert changing_features({"metadata.version": 34}).errors(peer) == {INVALID_UPDATE_VERSION}
    changing_features(after).done(peer)
    broker.restart_after_kill()
    peer = hostile.Peer(broker)
    assert features(peer).items() >= after.items()
    changing_features(before, SAFE_DOWNGRADE).done(peer)
    assert features(peer).items() >= before.items()


@pytest.mark.nightly
def test_the_earlier_version_deletes_a_description_with_its_group(make_broker):
    broker = make_broker(settings=SETTINGS)
    broker.binary = need("EARLIER_MARTLET")
    cli.call(broker.start(), "topic", "create", "lines", "--partitions", "2")

    upgrades.use_present_version(broker, holds=True).restart_after_kill()
    member = StreamsMember(hostile.Peer(broker))
    member.join()
    assert member.push(WORD_COUNT) == 0
    member.heartbeat(LEAVE)

    upgrades.use_earlier_version(broker, need("EARLIER_MARTLET")).restart_after_kill()
    Request("DeleteGroups", 2, groupsNames=["counter"]).done(hostile.Peer(broker))

    upgrades.use_present_version(broker).restart_after_kill()
    assert Request("ListGroups", 4).done(hostile.Peer(broker))["groups"] == []


def test_permissions(stage):
    def errors_with(request, *rules):
        stage.let_guest(*rules)
        return errors(stage.call("guest", request))

    read_group, describe_topics = rule("group", "read"), rule("topic", "describe")
    unregistering = Request("UnregisterController", 0, controllerId=1)
    assert errors_with(unregistering, rule("cluster", "describe")) == {CLUSTER_DENIED}
    assert errors_with(unregistering, rule("cluster", "alter")) == {CONTROLLER_ID_NOT_REGISTERED}

    member = StreamsMember(stage.login("admin"))
    member.join()
    assert errors_with(member.joining(), read_group) == {TOPIC_DENIED}
    assert errors_with(member.joining(), describe_topics) == {GROUP_DENIED}
    pushing = Request("StreamsGroupTopologyDescriptionUpdate", 0, **member.identity, topologyDescription=WORD_COUNT)
    assert errors_with(pushing, rule("group", "describe")) == {GROUP_DENIED}
    assert errors_with(pushing, read_group) == set()

    # Only the description names the output, and the topic of the global store.
    for hidden in ("counts", "stop-words"):
        rules = read_group, describe_topics, rule("topic", "describe", hidden, permission=DENY)
        assert errors_with(describing(), *rules) == {TOPIC_DENIED}
        assert errors_with(describing(with_topology=False), *rules) == set()
    assert errors_with(describing(), read_group, describe_topics) == set()
    assert errors_with(Request("DeleteGroups", 3, groupsNames=["counter"]), read_group) == {GROUP_DENIED}

    topics = [{"topicId": topic_id(member.peer, "lines"), "partitions": [{}]}]
    committing = Request("TxnOffsetCommit", 6, transactionalId="shop", groupId="counter", topics=topics)
    assert errors_with(committing, rule("transaction", "write"), read_group, describe_topics) == {TOPIC_DENIED}


def test_rules_for_subnets_need_the_upgrade_and_keep_it(stage):
    admin = stage.login("admin")

    def creating(host):
        return Request("CreateAcls", 3, creations=[rule("topic", "describe", host=host, principal="User:guest")])

    def may_describe(*rules):
        stage.let_guest(*rules)
        return not errors(stage.call("guest", Request("Metadata", 12, topics=[{"name": "lines"}])))

    assert creating("127.0.0.0/8").errors(admin) == {UNSUPPORTED_VERSION}
    changing_features({"metadata.version": 33}).done(admin)
    for malformed in ("127.0.0.0/33", "localhost/8", "127.0.0.0/", "127.0.0.0/-1", "::ffff:127.0.0.0/104"):
        assert creating(malformed).errors(admin) == {INVALID_REQUEST}, malformed

    assert may_describe(rule("topic", "describe", host="127.0.0.0/8"))
    assert not may_describe(rule("topic", "describe", host="126.0.0.0/8"))
    assert not may_describe(rule("topic", "describe"), rule("topic", "describe", permission=DENY, host="127.0.0.0/8"))

    downgrade = changing_features({"metadata.version": 30}, SAFE_DOWNGRADE)
    assert downgrade.errors(admin) == {INVALID_UPDATE_VERSION}
    stage.arrange("DeleteAcls", 3, filters=[rule_filter(hostFilter="127.0.0.0/8")])
    downgrade.done(admin)
