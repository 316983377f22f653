"""What every user of authorization.py asks, and the topics, groups, transactions and tokens that it is about."""

import hashlib

from testkit.authorization import (
    APART,
    APART_ABSENT,
    APART_CONSUMERS,
    APART_SPARE,
    APART_STREAMS,
    APART_WORKERS,
    RULED,
    RULED_ABSENT,
    RULED_CONSUMERS,
    RULED_INVALID,
    RULED_QUEUE,
    RULED_SPARE,
    RULED_STREAMS,
    RULED_WORKERS,
    USERS,
    known,
    rule,
    rule_filter,
)
from testkit.record_batches import build_batch
from testkit.transaction_protocol import errors

EXISTING, ABSENT, SPARE = [RULED, APART], [RULED_ABSENT, APART_ABSENT], [RULED_SPARE, APART_SPARE]
NAMES, CONSUMERS = EXISTING + ABSENT, [RULED_CONSUMERS, APART_CONSUMERS]
WORKERS, STREAMS = [RULED_WORKERS, APART_WORKERS], [RULED_STREAMS, APART_STREAMS]
LONG = 900_000
TOPIC_CONFIG, BROKER_CONFIG, LOGGER_CONFIG, METRICS_CONFIG, GROUP_CONFIG = 2, 4, 8, 16, 32


class Scenario:
    """A request, the versions in which it is sent, and the rights that make a difference to its response.

    `then` are requests of the administrator after each: their responses show what the request has done, and they undo
    it.

    With `is_slow`, each request waits until the one before is applied. On a busy machine, Kafka would otherwise fall
    further behind than the next `settle` waits.
    """

    def __init__(self, name, versions, needs, then=(), is_slow=False, **values):
        self.is_slow = is_slow
        self.name, self.api, self.versions, self.then, self.values = name, name.split()[0], versions, then, values
        self.needs = [tuple(each.split(":")) for each in needs.split()]

    def users(self, version):
        """Those whose rules are about a resource that it needs: every operation by a literal rule.

        The other kinds of rules are tried in the newest version, for the rights that it needs or that its bit fields
        show.
        """

        def by_every_kind(user):
            matters = (user.resource, user.operation) in self.needs or BITS.keys() <= self.values.keys()
            return matters and version == self.versions[-1]

        resources = {None, *(resource for resource, _ in self.needs)}
        return [
            name
            for name, user in USERS.items()
            if user.resource in resources and (user.kind in (None, "literal") or by_every_kind(user))
        ]

    def play(self, stage):
        then = [stage.request(api, version, **values) for api, version, values in self.then]
        for version in self.versions:
            request = None
            for user in self.users(version):
                # A topic that was made again has another id.
                if request is None or CREATE_SPARE in self.then:
                    request = stage.request(self.api, version, **self.values)
                yield (
                    f"v{version} {user}",
                    stage.outcome(user, request) | {"then": [stage.outcome("admin", each) for each in then]},
                )
                if self.is_slow:
                    stage.settle()
        if self.then:
            stage.settle()


def topic_id(name):
    return hashlib.sha256(name.encode()).digest()[:16] if name in ABSENT else known("topicId", name)


def topics(names=NAMES, **fields):
    """Rows that name topics in every way; a request takes the fields that its version has."""
    return [{"name": name, "topic": name, "topicName": name, "topicId": topic_id(name), **fields} for name in names]


def named(names=NAMES, **fields):
    return [{"name": name, **fields} for name in names]


def by_id(names):
    return [{"name": None, "topicId": topic_id(name)} for name in names]


def batch(producer=-1):
    first = 0 if producer >= 0 else -1
    return build_batch(
        [("key", "value")], transactional=producer >= 0, producer_id=producer, producer_epoch=first, sequence=first
    )


def produce(names=NAMES, records=lambda _: batch(), partition=0):
    return {
        "acks": -1,
        "timeoutMs": LONG,
        "topicData": topics(names, partitionData=[{"index": partition, "records": records}]),
    }


def fetch(names=NAMES):
    return topics(names, partitions=[{"partitionMaxBytes": 1000}])


def create(names, partitions=1):
    return {"topics": named(names, numPartitions=partitions, replicationFactor=1)}


def commit(group, names=NAMES):
    return {"groupId": group, "topics": topics(names, partitions=[{"committedOffset": 1, "committedMetadata": "note"}])}


def join(group):
    return {
        "groupId": group,
        "sessionTimeoutMs": LONG,
        "rebalanceTimeoutMs": LONG,
        "protocolType": "test",
        "protocols": [{"name": "test", "metadata": b"wishes"}],
    }


def member(group):
    return {"groupId": group, "generationId": 1, "memberId": known("memberId", group)}


def subscribe(group, **subscription):
    return {"groupId": group, "memberId": "member", "rebalanceTimeoutMs": LONG, "topicPartitions": [], **subscription}


def join_streams(group, source, **subtopology):
    return subscribe(
        group,
        processId="process",
        activeTasks=[],
        standbyTasks=[],
        warmupTasks=[],
        topology={"subtopologies": [{"subtopologyId": "0", "sourceTopics": [source], **subtopology}]},
    )


def start_offsets(group, names=EXISTING, offset=0):
    return {
        "groupId": group,
        "topics": topics(names, partitions=[{"partitionIndex": each, "startOffset": offset} for each in (0, 1)]),
    }


def share_request(group, epoch, names=EXISTING, **partition):
    """A ShareFetch or a ShareAcknowledge."""
    return {
        "groupId": group,
        "memberId": "member",
        "shareSessionEpoch": epoch,
        "topics": topics(names, partitions=[partition]),
    }


def producer(name=RULED):
    return {"transactionalId": name, "producerId": known("producerId", name)}


def add_partitions(name, names):
    return {
        "v3AndBelowTransactionalId": name,
        "v3AndBelowProducerId": known("producerId", name),
        "v3AndBelowTopics": topics(names, partitions=[1]),
    }


def configs(kind, names, key, value=None):
    return [
        {
            "resourceType": kind,
            "resourceName": name,
            "configurationKeys": [key],
            "configs": [{"name": key, "value": value}],
        }
        for name in names
    ]


def owner(name):
    return {"ownerPrincipalType": name and "User", "ownerPrincipalName": name, "maxLifetimeMs": -1}


def credentials(names):
    return named(names, mechanism=1, iterations=4096, salt=bytes(range(16)), saltedPassword=bytes(range(32)))


QUOTA = [
    {"entity": [{"entityType": "client-id", "entityName": APART}], "ops": [{"key": "producer_byte_rate", "value": 1e9}]}
]
CONFIGS = {
    "topic": configs(TOPIC_CONFIG, NAMES, "retention.ms", "86400000"),
    "group": configs(GROUP_CONFIG, NAMES, "consumer.heartbeat.interval.ms", "6000"),
    "cluster": configs(BROKER_CONFIG, ["1"], "log.retention.ms", "86400000")
    + configs(METRICS_CONFIG, [APART], "interval.ms", "60000"),
}
LOGGERS = configs(LOGGER_CONFIG, ["1"], "no.such.logger", "INFO")


def populate(stage):
    stage.observe("admin", "CreateTopics", 7, **create(EXISTING, partitions=2))
    for kind in 0, 1:
        stage.arrange("FindCoordinator", 3, key=RULED, keyType=kind)
    stage.settle()
    stage.arrange("Produce", 9, **produce(EXISTING))
    stage.arrange("AlterClientQuotas", 1, entries=QUOTA)
    stage.arrange("AlterUserScramCredentials", 0, upsertions=credentials([APART]))
    for name, consumers in zip(EXISTING, CONSUMERS):
        stage.arrange("OffsetCommit", 8, **commit(name, EXISTING))
        identity = stage.known["memberId", name] = stage.arrange("JoinGroup", 3, **join(name))["memberId"]
        stage.arrange("SyncGroup", 3, **member(name), assignments=[{"memberId": identity, "assignment": b"share"}])
        await_assignment(stage, "admin", subscribe(consumers, subscribedTopicNames=[name]))
        response = stage.arrange("InitProducerId", 4, transactionalId=name, transactionTimeoutMs=LONG)
        stage.known["producerId", name] = response["producerId"]
        stage.arrange("AddPartitionsToTxn", 3, **add_partitions(name, EXISTING))
        token = stage.arrange("CreateDelegationToken", 3, **owner(name))
        stage.known |= {(field, name): token[field] for field in ("tokenId", "hmac")}
    for name, workers, streams in zip(EXISTING, WORKERS, STREAMS):
        stage.arrange("AlterShareGroupOffsets", 0, **start_offsets(workers))
        await_assignment(stage, "admin", subscribe(workers, subscribedTopicNames=[name]), "ShareGroupHeartbeat")
        stage.arrange("StreamsGroupHeartbeat", 0, **join_streams(streams, name))
    stage.grant(**{name: user.rules for name, user in USERS.items()})


def await_assignment(stage, user, subscription, api="ConsumerGroupHeartbeat"):
    """Joins a group; the ids of the first topics that are assigned."""
    epoch = 0

    def is_assigned(response):
        nonlocal epoch
        assert not errors(response), response
        epoch = response["memberEpoch"]
        return response["assignment"] and response["assignment"]["topicPartitions"]

    response = stage.until(is_assigned, user, api, 1, **subscription, memberEpoch=lambda _: epoch)
    return {row["topicId"] for row in response["assignment"]["topicPartitions"]}


S = Scenario
BITS = {
    "includeTopicAuthorizedOperations": True,
    "includeClusterAuthorizedOperations": True,
    "includeAuthorizedOperations": True,
}
CREATE_SPARE = ("CreateTopics", 7, create(SPARE))
DELETE_SPARE = ("DeleteTopics", 5, {"topicNames": SPARE, "timeoutMs": LONG})
COMMIT_SPARE = ("OffsetCommit", 8, commit(RULED_SPARE, EXISTING))
SPARE_OFFSETS = ("OffsetFetch", 7, {"groupId": RULED_SPARE, "topics": None})
DELETE_SPARE_GROUP = ("DeleteGroups", 2, {"groupsNames": [RULED_SPARE]})
QUEUE_OFFSETS = (
    "DescribeShareGroupOffsets",
    0,
    {"groups": [{"groupId": RULED_QUEUE, "topics": topics(EXISTING, partitions=[0])}]},
)
RESET_QUEUE = ("AlterShareGroupOffsets", 0, start_offsets(RULED_QUEUE))
SPARE_RULE, SPARE_FILTER = (
    rule("topic", "read", "spare", principal="User:spare"),
    rule_filter(principalFilter="User:spare"),
)

# They are played in this order on one broker. `nobody`, who changes nothing, is the first user of each.
SCENARIOS = [
    S("ApiVersions", [0], ""),
    S("SaslHandshake", [0], "", mechanism="PLAIN"),
    S("SaslAuthenticate", [2], ""),
    S("Metadata by name", [4, 8, 13], "topic:describe", topics=named(), **BITS),
    S("Metadata by id", [12, 13], "topic:describe", topics=by_id(NAMES), **BITS),
    S("Metadata of all", [1, 13], "topic:describe", topics=None, **BITS),
    S("Metadata of all by an empty list", [0], "topic:describe"),
    S("Metadata of the cluster", [8, 10], "cluster:describe", **BITS),
    S(
        "Metadata that would create",
        [0, 13],
        "topic:create",
        topics=named([RULED, RULED_INVALID]),
        allowAutoTopicCreation=True,
        **BITS,
    ),
    S("DescribeTopicPartitions", [0], "topic:describe", topics=named()),
    S("DescribeTopicPartitions of all", [0], "topic:describe"),
    S(
        "DescribeTopicPartitions with a next page",
        [0],
        "topic:describe",
        responsePartitionLimit=2,
        cursor={"topicName": APART},
    ),
    S("Fetch", [4, 12, 13, 18], "topic:read", topics=fetch()),
    S(
        "Fetch of a replica",
        [4, 14, 18],
        "cluster:cluster_action",
        topics=fetch(),
        replicaId=7,
        replicaState={"replicaId": 7},
    ),
    S("Fetch of a debugger", [12], "topic:read", topics=fetch(), replicaId=-2),
    S("Produce", [3, 12, 13], "topic:write", **produce()),
    S(
        "Produce in a transaction",
        [3, 11],
        "topic:write transaction:write",
        transactionalId=RULED,
        **produce(NAMES, lambda stage: batch(stage.known["producerId", RULED]), 1),
    ),
    S(
        "Produce in a transaction without its id",
        [11],
        "",
        **produce([RULED], lambda stage: batch(stage.known["producerId", RULED]), 1),
    ),
    S("Produce outside the transaction that it names", [11], "", transactionalId=RULED, **produce([RULED])),
    # The offsets also tell whether a refused record was appended.
    S("ListOffsets", [1, 11], "topic:describe", replicaId=-1, topics=topics(partitions=[{"timestamp": -1}])),
    S("ListOffsets of a replica", [11], "topic:describe", replicaId=7, topics=topics(partitions=[{"timestamp": -2}])),
    S("OffsetForLeaderEpoch", [2, 4], "topic:describe cluster:cluster_action", topics=topics(partitions=[{}])),
    S("DescribeProducers", [0], "topic:read", topics=named([*NAMES, RULED_INVALID], partitionIndexes=[1])),
    S("DeleteRecords", [0, 2], "topic:delete", topics=topics(partitions=[{}]), timeoutMs=LONG),
    S(
        "CreatePartitions",
        [0, 3],
        "topic:alter",
        topics=topics(count=3, assignments=None),
        validateOnly=True,
        timeoutMs=LONG,
    ),
    S("CreatePartitions twice", [3], "", topics=topics([RULED] * 2, count=3, assignments=None), timeoutMs=LONG),
    S(
        "CreateTopics to validate",
        [2, 7],
        "topic:create topic:describe_configs cluster:create",
        validateOnly=True,
        **create([*NAMES, RULED_INVALID]),
    ),
    S("CreateTopics twice", [7], "", **create([RULED] * 2)),
    S("CreateTopics", [7], "", [DELETE_SPARE], **create(SPARE)),
    S(
        "DeleteTopics",
        [1, 6],
        "topic:delete topic:describe cluster:delete",
        [CREATE_SPARE],
        topicNames=[RULED_SPARE, *ABSENT],
        topics=named([RULED_SPARE, *ABSENT]),
        timeoutMs=LONG,
    ),
    S(
        "DeleteTopics by id",
        [6],
        "topic:delete topic:describe",
        [CREATE_SPARE],
        topics=by_id([RULED_SPARE, RULED_ABSENT]),
        timeoutMs=LONG,
    ),
    *(
        S(f"DescribeConfigs of a {each}", [1, 4], f"{each}:describe_configs", resources=rows)
        for each, rows in CONFIGS.items()
    ),
    *(
        S(f"{api} of a {each}", [version], f"{each}:alter_configs", resources=rows, validateOnly=True)
        for api, version in [("AlterConfigs", 2), ("IncrementalAlterConfigs", 1)]
        for each, rows in CONFIGS.items()
    ),
    S("DescribeConfigs of loggers", [4], "cluster:describe_configs", resources=LOGGERS),
    S("IncrementalAlterConfigs of loggers", [1], "cluster:alter_configs", resources=LOGGERS, validateOnly=True),
    S("ListConfigResources", [0, 1], "cluster:describe_configs", resourceTypes=[TOPIC_CONFIG, BROKER_CONFIG]),
    S("FindCoordinator of groups", [0, 3, 6], "group:describe", key=RULED, coordinatorKeys=NAMES),
    S("FindCoordinator of transactions", [1, 6], "transaction:describe", keyType=1, key=RULED, coordinatorKeys=NAMES),
    S("ListGroups", [0, 5], "group:describe cluster:describe"),
    S("DescribeGroups", [0, 5, 6], "group:describe", groups=NAMES + CONSUMERS, **BITS),
    S("ConsumerGroupDescribe", [0, 1], "group:describe topic:describe", groupIds=NAMES + CONSUMERS, **BITS),
    S("JoinGroup", [0, 9], "group:read", **join(RULED), memberId="stranger"),
    S("SyncGroup", [0, 5], "group:read", **member(RULED), protocolType="test", protocolName="test"),
    S("Heartbeat", [0, 4], "group:read", **member(RULED)),
    S("Heartbeat of no group", [4], "group:read", groupId=RULED_ABSENT, memberId="stranger"),
    S("LeaveGroup", [0, 5], "group:read", groupId=RULED, memberId="stranger", members=[{"memberId": "stranger"}]),
    S(
        "ConsumerGroupHeartbeat",
        [0, 1],
        "group:read topic:describe",
        **subscribe(RULED_CONSUMERS, subscribedTopicNames=[RULED]),
    ),
    S(
        "ConsumerGroupHeartbeat of a stranger",
        [1],
        "group:read topic:describe",
        groupId=RULED_CONSUMERS,
        memberId="stranger",
        memberEpoch=1,
        subscribedTopicNames=[RULED_ABSENT, APART],
    ),
    S(
        "OffsetFetch",
        [1, 2, 7, 9, 10],
        "group:describe topic:describe",
        groupId=RULED,
        topics=topics(partitionIndexes=[0]),
        groups=[{"groupId": each, "topics": topics(partitionIndexes=[0])} for each in (RULED, APART_ABSENT)],
    ),
    S(
        "OffsetFetch of all",
        [2, 8, 10],
        "group:describe topic:describe",
        groupId=RULED,
        topics=None,
        groups=[{"groupId": each, "topics": None} for each in NAMES],
    ),
    S("OffsetCommit", [2, 9, 10], "group:read topic:read", [SPARE_OFFSETS, DELETE_SPARE_GROUP], **commit(RULED_SPARE)),
    S("OffsetDelete", [0], "group:delete topic:read", [SPARE_OFFSETS, COMMIT_SPARE], **commit(RULED_SPARE)),
    S("DeleteGroups", [0, 2], "group:delete", [SPARE_OFFSETS, COMMIT_SPARE], groupsNames=[*NAMES, RULED_SPARE]),
    S("ShareGroupDescribe", [1], "group:describe topic:describe", groupIds=NAMES + WORKERS, **BITS),
    S(
        "ShareGroupHeartbeat",
        [1],
        "group:read topic:describe",
        **subscribe(RULED_WORKERS, subscribedTopicNames=[RULED]),
    ),
    S(
        "DescribeShareGroupOffsets",
        [0, 1],
        "group:describe topic:describe",
        groups=[{"groupId": each, "topics": topics(partitions=[0])} for each in WORKERS],
    ),
    S(
        "DescribeShareGroupOffsets of all",
        [1],
        "group:describe topic:describe",
        groups=[{"groupId": each, "topics": None} for each in WORKERS],
    ),
    S(
        "AlterShareGroupOffsets",
        [0],
        "group:read topic:read",
        [QUEUE_OFFSETS, RESET_QUEUE],
        **start_offsets(RULED_QUEUE, NAMES, 1),
    ),
    S(
        "DeleteShareGroupOffsets",
        [0],
        "group:delete topic:read",
        [QUEUE_OFFSETS, RESET_QUEUE],
        groupId=RULED_QUEUE,
        topics=topics(),
    ),
    # These two acquire and acknowledge nothing; the story `share_session` does.
    S(
        "ShareFetch",
        [1, 2],
        "group:read topic:read",
        **share_request(RULED_QUEUE, 0, partitionIndex=9),
        maxRecords=1,
        batchSize=1,
    ),
    S("ShareAcknowledge", [1, 2], "group:read", **share_request(RULED_ABSENT, 1)),
    S("StreamsGroupDescribe", [0], "group:describe topic:describe", groupIds=NAMES + STREAMS, **BITS),
    S("StreamsGroupHeartbeat", [0], "group:read topic:describe", **join_streams(RULED_STREAMS, RULED)),
    *(
        S(
            f"StreamsGroupHeartbeat with {field}",
            [0],
            "topic:describe",
            **join_streams(APART_STREAMS, APART, **{field: rows}),
        )
        for field, rows in {"stateChangelogTopics": named([RULED]), "repartitionSinkTopics": [RULED]}.items()
    ),
    S("ListTransactions", [0, 2], "transaction:describe"),
    S("DescribeTransactions", [0], "transaction:describe topic:describe", transactionalIds=NAMES),
    S("InitProducerId", [0, 5], "transaction:write", transactionalId=RULED_SPARE, transactionTimeoutMs=LONG),
    S("InitProducerId without a transaction", [0, 5], "topic:write cluster:idempotent_write", transactionalId=None),
    S("AddPartitionsToTxn", [0, 3], "transaction:write topic:write", **add_partitions(RULED, EXISTING)),
    S("AddPartitionsToTxn of absent topics", [3], "topic:write", **add_partitions(RULED, NAMES)),
    S(
        "AddPartitionsToTxn of a broker",
        [4, 5],
        "cluster:cluster_action",
        transactions=[{**producer(), "verifyOnly": True, "topics": topics(EXISTING, partitions=[1])}],
    ),
    S("AddOffsetsToTxn", [0, 4], "transaction:write group:read", **producer(), groupId=RULED_SPARE),
    S("TxnOffsetCommit", [0, 5], "transaction:write group:read topic:read", **producer(), **commit(RULED_SPARE)),
    S("EndTxn", [0, 5], "transaction:write", **producer(), producerEpoch=7),
    S(
        "WriteTxnMarkers",
        [1, 2],
        "cluster:alter cluster:cluster_action",
        markers=[{"producerId": 7777, "topics": topics(partitionIndexes=[9])}],
    ),
    S("DescribeCluster", [0, 2], "cluster:describe", **BITS),
    S("DescribeQuorum", [0, 2], "cluster:describe", topics=[{"topicName": APART, "partitions": [{}]}]),
    S("DescribeLogDirs", [1, 5], "cluster:describe", topics=topics(partitions=[0])),
    S("DescribeLogDirs of all", [5], "", topics=None),
    S("AlterReplicaLogDirs", [1, 2], "cluster:alter", dirs=[{"path": "/nowhere", "topics": topics(partitions=[0])}]),
    S("ElectLeaders", [0, 2], "cluster:alter", topicPartitions=topics(partitions=[0])),
    S("ElectLeaders of all", [2], "", topicPartitions=None),
    S(
        "AlterPartitionReassignments",
        [0, 1],
        "cluster:alter",
        topics=topics(partitions=[{}]),
        allowReplicationFactorChange=True,
    ),
    S("ListPartitionReassignments", [0], "cluster:describe", topics=topics(partitionIndexes=[0])),
    S("ListPartitionReassignments of all", [0], ""),
    S("UpdateFeatures", [0, 2], "cluster:alter", featureUpdates=[{"feature": "no.such.feature", "maxVersionLevel": 1}]),
    S("UnregisterBroker", [0], "cluster:alter", brokerId=7),
    S("DescribeClientQuotas", [0, 1], "cluster:describe_configs"),
    S("AlterClientQuotas", [0, 1], "cluster:alter_configs", entries=QUOTA),
    S("DescribeAcls", [1, 3], "cluster:describe", **rule_filter(principalFilter="User:almighty")),
    S(
        "CreateAcls",
        [1, 3],
        "cluster:alter",
        [("DeleteAcls", 3, {"filters": [SPARE_FILTER]})],
        creations=[SPARE_RULE, SPARE_RULE | {"resourceName": ""}],
    ),
    S("DeleteAcls", [1, 3], "cluster:alter", [("CreateAcls", 3, {"creations": [SPARE_RULE]})], filters=[SPARE_FILTER]),
    S("DescribeUserScramCredentials", [0], "cluster:describe", users=named([APART, APART_ABSENT])),
    # Not by a null list, to which Kafka sends no refusal.
    S("DescribeUserScramCredentials of all", [0], "", users=[]),
    S(
        "AlterUserScramCredentials",
        [0],
        "cluster:alter",
        [("AlterUserScramCredentials", 0, {"deletions": credentials(SPARE)})],
        upsertions=credentials(SPARE),
        deletions=credentials([APART_ABSENT]),
    ),
    S("DescribeDelegationToken of all", [1, 3], "token:describe user:describe_tokens", owners=None),
    S(
        "DescribeDelegationToken",
        [3],
        "token:describe user:describe_tokens",
        owners=[{"principalType": "User", "principalName": RULED}],
    ),
    S("RenewDelegationToken", [1, 2], "", hmac=known("hmac", RULED), renewPeriodMs=LONG),
    S("ExpireDelegationToken", [1, 2], "", hmac=known("hmac", RULED), expiryTimePeriodMs=LONG),
    S("CreateDelegationToken for another", [3], "user:create_tokens", is_slow=True, **owner(RULED)),
    S("CreateDelegationToken", [1, 3], "", is_slow=True, **owner(None)),
]
