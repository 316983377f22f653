"""Members of groups that speak the protocol themselves, hundreds of them on one thread."""

import asyncio
import collections
import struct
import time
import uuid

from testkit.wire import CODEC, frame, parse

# Error codes.
NONE, LOADING, NOT_AVAILABLE, NOT_COORDINATOR = 0, 14, 15, 16
ILLEGAL_GENERATION, UNKNOWN_MEMBER, REBALANCE = 22, 25, 27
MEMBER_ID_REQUIRED, FULL, FENCED_EPOCH = 79, 81, 110
RETRIED = (LOADING, NOT_AVAILABLE, NOT_COORDINATOR)


class Connection:
    """One connection; responses come in the order in which they were requested."""

    def __init__(self, streams):
        self.reader, self.writer = streams

    @classmethod
    async def open(cls, broker):
        return cls(await asyncio.open_connection(broker.host, broker.port))

    async def call(self, api, version, **values):
        self.writer.write(frame(api, version, values))
        return await self.read_response(api, version)

    async def read_response(self, api, version):
        return parse(api, version, await self.receive())

    async def receive(self):
        length = struct.unpack(">i", await self.reader.readexactly(4))[0]
        return await self.reader.readexactly(length)

    async def pour(self, frames, in_flight=16):
        """Sends many requests, some of them at a time; yields the responses as they are."""
        waiting = 0
        for content in frames:
            self.writer.write(content)
            waiting += 1
            if waiting >= in_flight:
                await self.writer.drain()
                yield await self.receive()
                waiting -= 1
        for _ in range(waiting):
            yield await self.receive()

    def close(self):
        self.writer.close()


async def ready(connection, group):
    """Waits until the coordinator of the group serves."""
    while True:
        found = await connection.call("FindCoordinator", 4, coordinatorKeys=[group])
        if found["coordinators"][0]["errorCode"] == NONE:
            described = await connection.call("DescribeGroups", 5, groups=[group])
            if described["groups"][0]["errorCode"] == NONE:
                return
        await asyncio.sleep(0.02)


async def states(connection):
    """How many groups are in which state."""
    while True:
        listed = await connection.call("ListGroups", 5)
        if listed["errorCode"] == NONE:
            return collections.Counter(row["groupState"] for row in listed["groups"])
        await asyncio.sleep(0.02)


class Member:
    """A member that goes on, over disconnections and restarts, until it is cancelled."""

    heartbeat_seconds = 1

    def __init__(self, broker, group, topic):
        self.broker, self.group, self.topic = broker, group, topic
        self.id, self.generation = "", -1
        # When it asked, the last time that all was well, and how often it had to start anew.
        self.well_at, self.joins = 0, 0

    async def run(self):
        while True:
            connection = None
            try:
                connection = await Connection.open(self.broker)
                await self.serve(connection)
            except (ConnectionError, asyncio.IncompleteReadError):
                await asyncio.sleep(0.05)
            finally:
                if connection:
                    connection.close()

    async def serve(self, connection):
        while True:
            asked_at = time.monotonic()
            error = await self.step(connection)
            if error == NONE:
                self.well_at = asked_at
                await asyncio.sleep(self.heartbeat_seconds)
            elif error in RETRIED:
                await asyncio.sleep(0.05)
            else:
                assert error in (REBALANCE, ILLEGAL_GENERATION, UNKNOWN_MEMBER, MEMBER_ID_REQUIRED, FENCED_EPOCH), error


class ClassicMember(Member):
    VERSION = {"JoinGroup": 5, "SyncGroup": 3, "Heartbeat": 3}

    async def call(self, connection, api, **values):
        return await connection.call(api, self.VERSION[api], groupId=self.group, memberId=self.id, **values)

    async def step(self, connection):
        if self.generation < 0:
            return await self.join(connection)
        error = (await self.call(connection, "Heartbeat", generationId=self.generation))["errorCode"]
        if error in (REBALANCE, ILLEGAL_GENERATION, UNKNOWN_MEMBER):
            self.generation = -1
            if error == UNKNOWN_MEMBER:
                self.id = ""
        return error

    async def join(self, connection):
        self.joins += 1
        subscription = bytes(2) + CODEC.encode(
            "ConsumerProtocolSubscription", 0, {"topics": [self.topic], "userData": b""}
        )
        joined = await self.call(
            connection,
            "JoinGroup",
            sessionTimeoutMs=30_000,
            rebalanceTimeoutMs=30_000,
            protocolType="consumer",
            protocols=[{"name": "range", "metadata": subscription}],
        )
        if joined["errorCode"] in (MEMBER_ID_REQUIRED, NONE):
            self.id = joined["memberId"]
        elif joined["errorCode"] == UNKNOWN_MEMBER:
            self.id = ""
        if joined["errorCode"] != NONE:
            return joined["errorCode"]
        rows = [{"memberId": row["memberId"], "assignment": b"\0\0" + bytes(8)} for row in joined["members"]]
        synced = await self.call(connection, "SyncGroup", generationId=joined["generationId"], assignments=rows)
        if synced["errorCode"] == NONE:
            self.generation = joined["generationId"]
        elif synced["errorCode"] == UNKNOWN_MEMBER:
            self.id = ""
        return synced["errorCode"]


class ConsumerMember(Member):
    """One of KIP-848: it gives up what it is told to give up at once."""

    def __init__(self, broker, group, topic, assignor=None):
        super().__init__(broker, group, topic)
        self.id, self.generation, self.assignor = str(uuid.uuid4()), 0, assignor
        self.owned = set()
        # Everything that it had to give up, over time.
        self.revoked = []

    async def step(self, connection):
        if self.generation == 0:
            self.joins += 1
            self.owned = set()
        response = await connection.call(
            "ConsumerGroupHeartbeat",
            1,
            groupId=self.group,
            memberId=self.id,
            memberEpoch=self.generation,
            rebalanceTimeoutMs=30_000,
            subscribedTopicNames=[self.topic],
            serverAssignor=self.assignor,
            topicPartitions=rows(self.owned),
        )
        error = response["errorCode"]
        if error in (UNKNOWN_MEMBER, FENCED_EPOCH):
            self.generation = 0
        if error != NONE:
            return error
        self.generation = response["memberEpoch"]
        if response["assignment"]:
            given = {
                (row["topicId"], number)
                for row in response["assignment"]["topicPartitions"]
                for number in row["partitions"]
            }
            self.revoked += sorted(self.owned - given)
            self.owned = given
        return NONE

    async def leave(self, connection):
        response = await connection.call(
            "ConsumerGroupHeartbeat", 1, groupId=self.group, memberId=self.id, memberEpoch=-1
        )
        assert response["errorCode"] == NONE
        self.owned = set()


def rows(partitions):
    """Pairs of topic id and number, as requests have them."""
    topics = collections.defaultdict(list)
    for topic, number in sorted(partitions):
        topics[topic].append(number)
    return [{"topicId": topic, "partitions": numbers} for topic, numbers in topics.items()]


async def until(condition, seconds=60, what="what is waited for"):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"{what} did not happen"
        await asyncio.sleep(0.01)


def commit_frame(group, topic, offsets, metadata="", version=8, member="", generation=-1):
    """An OffsetCommit; `offsets` by partition."""
    partitions = [
        {"partitionIndex": number, "committedOffset": offset, "committedMetadata": metadata}
        for number, offset in offsets.items()
    ]
    return frame(
        "OffsetCommit",
        version,
        {
            "groupId": group,
            "memberId": member,
            "generationIdOrMemberEpoch": generation,
            "topics": [{"name": topic, "partitions": partitions}],
        },
    )


def commit_errors(response):
    return {row["errorCode"] for topic in response["topics"] for row in topic["partitions"]}
