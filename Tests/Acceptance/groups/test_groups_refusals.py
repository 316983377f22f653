"""Requests to groups that are wrong by themselves: they are told so whether or not there is a coordinator."""

import asyncio

import pytest

from testkit import group_protocol as groups

NOT_COORDINATOR, INCONSISTENT_PROTOCOL, INVALID_GROUP, INVALID_SESSION = 16, 23, 24, 26
UNSUPPORTED_VERSION, INVALID_REQUEST, UNSUPPORTED_ASSIGNOR = 35, 42, 112
MEMBER = {"memberId": "m", "generationId": 1}
PROTOCOL = {"protocolType": "consumer", "protocolName": "range"}
JOIN = {
    "sessionTimeoutMs": 10_000,
    "rebalanceTimeoutMs": 10_000,
    "protocolType": "consumer",
    "protocols": [{"name": "range", "metadata": b""}],
}
CONSUME = {
    "memberId": "m",
    "memberEpoch": 0,
    "rebalanceTimeoutMs": 1_000,
    "subscribedTopicNames": ["t"],
    "topicPartitions": [],
}

# API, version and values, the error for a group without a name, and that for the group g while nobody coordinates
# groups.
REQUESTS = [
    ("JoinGroup", 5, JOIN, INVALID_GROUP, NOT_COORDINATOR),
    ("JoinGroup", 5, JOIN | {"sessionTimeoutMs": 1}, INVALID_GROUP, INVALID_SESSION),
    ("JoinGroup", 9, JOIN | {"protocols": []}, INVALID_GROUP, NOT_COORDINATOR),
    ("SyncGroup", 3, MEMBER, INVALID_GROUP, NOT_COORDINATOR),
    ("SyncGroup", 5, MEMBER, INCONSISTENT_PROTOCOL, INCONSISTENT_PROTOCOL),
    ("SyncGroup", 5, MEMBER | {"protocolType": "consumer"}, INCONSISTENT_PROTOCOL, INCONSISTENT_PROTOCOL),
    ("SyncGroup", 5, MEMBER | PROTOCOL, INVALID_GROUP, NOT_COORDINATOR),
    ("Heartbeat", 3, MEMBER, INVALID_GROUP, NOT_COORDINATOR),
    ("LeaveGroup", 1, {"memberId": "m"}, INVALID_GROUP, NOT_COORDINATOR),
    ("LeaveGroup", 4, {"members": [{"memberId": "m"}]}, INVALID_GROUP, NOT_COORDINATOR),
    ("OffsetDelete", 0, {"topics": []}, INVALID_GROUP, NOT_COORDINATOR),
    ("ConsumerGroupHeartbeat", 1, CONSUME, INVALID_REQUEST, NOT_COORDINATOR),
    ("ConsumerGroupHeartbeat", 1, CONSUME | {"memberId": ""}, INVALID_REQUEST, INVALID_REQUEST),
    ("ConsumerGroupHeartbeat", 1, CONSUME | {"memberEpoch": -3}, INVALID_REQUEST, INVALID_REQUEST),
    ("ConsumerGroupHeartbeat", 1, CONSUME | {"serverAssignor": "none"}, INVALID_REQUEST, UNSUPPORTED_ASSIGNOR),
    ("ConsumerGroupHeartbeat", 1, CONSUME | {"subscribedTopicRegex": "["}, INVALID_REQUEST, NOT_COORDINATOR),
]
# Of several groups, or of one that may have an empty name: what the groups are called by, and the errors as above.
SEVERAL = [
    ("DescribeGroups", 6, "groups", NOT_COORDINATOR, NOT_COORDINATOR),
    ("DeleteGroups", 2, "groupsNames", NOT_COORDINATOR, NOT_COORDINATOR),
    ("ConsumerGroupDescribe", 1, "groupIds", INVALID_GROUP, NOT_COORDINATOR),
    ("ShareGroupDescribe", 1, "groupIds", INVALID_GROUP, NOT_COORDINATOR),
    ("StreamsGroupDescribe", 0, "groupIds", INVALID_GROUP, NOT_COORDINATOR),
]


def errors(response):
    """All error codes in a response."""
    if isinstance(response, list):
        return {error for each in response for error in errors(each)}
    if not isinstance(response, dict):
        return set()
    return {value for name, value in response.items() if name == "errorCode"}.union(*map(errors, response.values()))


async def check(connection, name, column):
    for api, version, values, *expected in REQUESTS:
        response = await connection.call(api, version, **{"groupId": name} | values)
        assert errors(response) == {expected[column]}, (api, version, values, response)
    for api, version, field, *expected in SEVERAL:
        response = await connection.call(api, version, **{field: [name]})
        assert errors(response) == {expected[column]}, (api, version, response)


def test_a_request_is_checked_before_its_coordinator_is_looked_for(broker):
    async def story():
        connection = await groups.Connection.open(broker)
        await check(connection, "", 0)
        await check(connection, "g", 1)
        offsets = [{"name": "absent", "partitions": [{"partitionIndex": 0, "committedOffset": 1}]}]
        committed = await connection.call("OffsetCommit", 8, groupId="", generationIdOrMemberEpoch=-1, topics=offsets)
        assert errors(committed) == {3}, "a topic that is not there comes first, too"
        connection.close()

    asyncio.run(story())


@pytest.mark.parametrize("name", ["", "g"])
def test_consumer_groups_that_are_switched_off_come_before_everything(make_broker, name):
    broker = make_broker(settings={"group.coordinator.rebalance.protocols": "classic"}).start()

    async def story():
        connection = await groups.Connection.open(broker)
        beaten = await connection.call("ConsumerGroupHeartbeat", 1, groupId=name, **CONSUME | {"memberEpoch": -3})
        assert errors(beaten) == {UNSUPPORTED_VERSION}
        described = await connection.call("ConsumerGroupDescribe", 1, groupIds=[name])
        assert errors(described) == {UNSUPPORTED_VERSION}
        connection.close()

    asyncio.run(story())
