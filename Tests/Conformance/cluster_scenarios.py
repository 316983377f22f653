"""The requests of the comparison on three brokers. The scenarios run in this order, on one cluster.

Unless a scenario says otherwise, broker 1 leads a partition, broker 2 follows, and broker 3 does not have it. That is
also true of the partition with GROUP and TRANSACTION. In the later scenarios broker 3 is stopped.
"""

from Conformance.cluster import assigned, election, log_directories, name_in_partition, reassignment

SCENARIOS = []
GROUP, TRANSACTION = name_in_partition("group", 0), name_in_partition("transaction", 0)
# Only broker 3 has their partitions.
GROUP_OF_3, TRANSACTION_OF_3 = name_in_partition("group", 1), name_in_partition("transaction", 1)
CONSUMER, DEBUGGING, FUTURE = -1, -2, -3
# The topic "t" has two plain records, two idempotent ones, an aborted transaction with its marker, and an open
# transaction.
END = 9
TIMEOUT = {"TimeoutMs": 30_000}


def scenario(function):
    SCENARIOS.append(function)
    return function


def prepare(session):
    # The producer id 0 is used up first, because rows with an error have it too.
    session.normaliser.refs.bind("producer", 0, "0")
    session.use_up_producer_id_0()
    for node in session.running:
        session.producer(node=node)
    # Created on demand, they would be placed at random, and the epochs of their coordinators would depend on that.
    for topic in "__consumer_offsets", "__transaction_state":
        session.create(topic, [1, 2], [3, 1])
        session.move(topic, [3], partition=1)
    # A change of the leader gives the partition an earlier epoch.
    session.create("t", [2, 1])
    session.produce("t", node=2)
    session.move("t", [1, 2])
    session.produce("t", session.producer())
    aborted = name_in_partition("aborted", 0)
    producer = session.producer(aborted)
    session.produce("t", producer, aborted)
    session.wait(
        1,
        "EndTxn",
        5,
        {"TransactionalId": aborted, **producer, "Committed": False},
        lambda response: response["ErrorCode"] == 0,
    )
    session.await_high_watermark("t", END - 2, [1])
    session.open_transaction = session.producer(TRANSACTION)
    session.produce("t", session.open_transaction, TRANSACTION)
    session.await_high_watermark("t", END, [1, 2])
    session.producer(TRANSACTION_OF_3, node=3)
    for node, group in (1, GROUP), (3, GROUP_OF_3):
        session.wait(
            node,
            "OffsetCommit",
            8,
            commit(group),
            lambda response: response["Topics"][0]["Partitions"][0]["ErrorCode"] == 0,
        )


def commit(group, topic="t"):
    return {"GroupId": group, "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 1}]}]}


def list_offsets_request(topic, timestamp=-1, replica=CONSUMER, isolation=0, epoch=-1):
    return {
        "ReplicaId": replica,
        "IsolationLevel": isolation,
        **TIMEOUT,
        "Topics": [{"Name": topic, "Partitions": [{"Timestamp": timestamp, "CurrentLeaderEpoch": epoch}]}],
    }


def epoch_request(topic, replica=CONSUMER, **partition):
    return {"ReplicaId": replica, "Topics": [{"Topic": topic, "Partitions": [partition]}]}


def delete_records_request(topic, offset):
    return {**TIMEOUT, "Topics": [{"Name": topic, "Partitions": [{"Offset": offset}]}]}


def marker_request(topic, producer):
    return {"Markers": [{**producer, "TransactionResult": False, "Topics": [{"Name": topic, "PartitionIndexes": [0]}]}]}


def directory_request(path, topic, partitions=(0,)):
    return {"Dirs": [{"Path": path, "Topics": [{"Name": topic, "Partitions": list(partitions)}]}]}


def epochs(session, topic):
    epoch = session.partition(topic)["LeaderEpoch"]
    return {"an old epoch": epoch - 1, "the current epoch": epoch, "a future epoch": epoch + 1}


def directories_with(session, node, topic, is_done=bool):
    """The numbers of the broker's log directories that have the topic, each with whether the topic is still on its way
    there.
    """

    def places(response):
        return sorted(
            [log_directories(session.brokers[node]).index(directory["LogDir"]), partition["IsFutureKey"]]
            for directory in response["Results"]
            for each in directory["Topics"]
            for partition in each["Partitions"]
        )

    request = {"Topics": [{"Topic": topic, "Partitions": [0]}]}
    return places(session.wait(node, "DescribeLogDirs", 4, request, lambda response: is_done(places(response))))


@scenario
def metadata(session):
    for version in 0, 1, 5, 7, 12, 13:
        session.compare("one topic", "Metadata", version, {"Topics": [{"Name": "t"}]})
    session.compare(
        "one topic", "DescribeTopicPartitions", 0, {"Topics": [{"Name": "t"}], "ResponsePartitionLimit": 10}
    )
    for version in 0, 1, 2:
        session.compare("brokers", "DescribeCluster", version, {})


@scenario
def produce(session):
    session.create("produced", [1, 2])
    for version in 3, 8, 9, 10, 13:
        session.compare("acks=all", "Produce", version, session.produce_request("produced"))
    session.compare("acks=1", "Produce", 12, session.produce_request("produced") | {"Acks": 1})
    session.compare("acks=0", "Produce", 12, session.produce_request("produced") | {"Acks": 0}, at=[2, 3])
    session.compare("no such partition", "Produce", 12, session.produce_request("produced", partition=5))
    session.compare("idempotent", "Produce", 12, session.produce_request("produced", session.producer()))
    for version in 9, 11, 12:
        request = session.produce_request("t", session.open_transaction, TRANSACTION, sequence=2)
        session.compare("in a transaction", "Produce", version, request, at=[2, 3])


@scenario
def fetch(session):
    for version in 4, 10, 11, 12, 13, 16, 18:
        session.compare("from the end", "Fetch", version, session.fetch_request("t", FetchOffset=END))
    session.compare("all records", "Fetch", 16, session.fetch_request("t"))
    session.compare("committed records", "Fetch", 16, session.fetch_request("t", isolation=1))
    session.compare("behind the end", "Fetch", 16, session.fetch_request("t", FetchOffset=END + 1))
    session.compare("no such partition", "Fetch", 16, session.fetch_request("t", Partition=5))
    session.compare("a diverging log", "Fetch", 16, session.fetch_request("t", FetchOffset=4, LastFetchedEpoch=0))
    session.compare("from a rack", "Fetch", 16, session.fetch_request("t", FetchOffset=END) | {"RackId": "r"})
    for label, epoch in epochs(session, "t").items():
        for version in 10, 12, 16:
            session.compare(
                label, "Fetch", version, session.fetch_request("t", FetchOffset=END, CurrentLeaderEpoch=epoch)
            )


@scenario
def fetch_of_replicas(session):
    for replica in DEBUGGING, FUTURE, 1, 2, 3, 99:
        for version in 10, 12:
            session.compare(
                f"replica {replica}", "Fetch", version, session.fetch_request("t", replica, FetchOffset=END)
            )
        for label, epoch in epochs(session, "t").items():
            request = session.fetch_request("t", FetchOffset=END, CurrentLeaderEpoch=epoch)
            session.compare(
                f"replica {replica}, {label}", "Fetch", 16, request | {"ReplicaState": {"ReplicaId": replica}}
            )


@scenario
def share_fetch(session):
    for version in 1, 2:
        request = {
            "GroupId": "workers",
            "Topics": [{"TopicId": session.topic_ids["t"], "Partitions": [{"PartitionIndex": 0}]}],
        }
        session.compare(
            "not the leader",
            "ShareFetch",
            version,
            request | {"MemberId": f"v{version}", "MaxRecords": 1, "BatchSize": 1},
            at=[2, 3],
        )
        session.compare(
            "without a session", "ShareAcknowledge", version, request | {"MemberId": "nobody", "ShareSessionEpoch": 1}
        )


@scenario
def list_offsets(session):
    for replica in CONSUMER, DEBUGGING, FUTURE, 2:
        for timestamp in -1, -2, -3, -4, -5, -6, 0:
            session.compare(
                f"replica {replica}, time {timestamp}", "ListOffsets", 11, list_offsets_request("t", timestamp, replica)
            )
        session.compare(f"replica {replica}", "ListOffsets", 1, list_offsets_request("t", replica=replica))
        session.compare(
            f"replica {replica}, committed", "ListOffsets", 5, list_offsets_request("t", replica=replica, isolation=1)
        )
        for label, epoch in epochs(session, "t").items():
            session.compare(
                f"replica {replica}, {label}", "ListOffsets", 5, list_offsets_request("t", replica=replica, epoch=epoch)
            )


@scenario
def offset_for_leader_epoch(session):
    session.compare("the first epoch", "OffsetForLeaderEpoch", 2, epoch_request("t"))
    session.compare("no such partition", "OffsetForLeaderEpoch", 4, epoch_request("t", Partition=5))
    for replica in CONSUMER, DEBUGGING, 2:
        for label, epoch in epochs(session, "t").items():
            session.compare(
                f"replica {replica}, {label}",
                "OffsetForLeaderEpoch",
                4,
                epoch_request("t", replica, CurrentLeaderEpoch=epoch),
            )


@scenario
def delete_records(session):
    session.create("trimmed", [1, 2])
    for _ in range(2):
        session.produce("trimmed")
    session.compare("behind the end", "DeleteRecords", 2, delete_records_request("trimmed", 100))
    session.compare("one batch", "DeleteRecords", 2, delete_records_request("trimmed", 2))
    session.await_high_watermark("trimmed", 4, [1, 2])
    session.compare("deleted records", "Fetch", 12, session.fetch_request("trimmed"))
    session.compare("the start", "ListOffsets", 7, list_offsets_request("trimmed", -2, DEBUGGING))


@scenario
def producers(session):
    session.compare("all", "DescribeProducers", 0, {"Topics": [{"Name": "t", "PartitionIndexes": [0, 5]}]})
    session.compare("abort", "WriteTxnMarkers", 1, marker_request("t", session.open_transaction), at=[2, 3])


@scenario
def log_directories_of_replicas(session):
    session.create("moved", [1, 2])
    session.produce("moved")
    session.compare("one partition", "DescribeLogDirs", 4, {"Topics": [{"Topic": "moved", "Partitions": [0]}]})
    for node in session.running:
        paths = log_directories(session.brokers[node])
        session.compare(
            "no such directory", "AlterReplicaLogDirs", 2, directory_request("/no/such", "moved"), at=[node]
        )
        session.compare("no such topic", "AlterReplicaLogDirs", 2, directory_request(paths[0], "absent"), at=[node])
        session.compare(
            "no such partition", "AlterReplicaLogDirs", 2, directory_request(paths[0], "moved", [5]), at=[node]
        )
        for number, path in enumerate(paths):
            session.compare(
                f"to directory {number}", "AlterReplicaLogDirs", 2, directory_request(path, "moved"), at=[node]
            )
            if node != 3:
                directories_with(session, node, "moved", lambda places: places == [[number, False]])


@scenario
def log_directory_of_a_coming_replica(session):
    """What kafka-reassign-partitions.sh does with `log_dirs`.

    Left alone, the broker would take its directories by turns.
    """
    for topic in "coming-a", "coming-b", "coming-c":
        session.create(topic, [1])
        path = log_directories(session.brokers[3])[1]
        session.compare(f"before {topic}", "AlterReplicaLogDirs", 2, directory_request(path, topic), at=[3])
        session.move(topic, [1, 3])
        session.note(f"the directory of {topic}", directories_with(session, 3, topic))
        session.compare(f"after {topic}", "AlterReplicaLogDirs", 2, directory_request(path, topic), at=[3])


def ask_coordinators(session, group, transaction, at):
    member = {"GroupId": group, "MemberId": "nobody"}
    producer = {"TransactionalId": transaction, **session.open_transaction}
    topics = [{"Name": "t", "Partitions": [0]}]
    requests = [
        (
            "JoinGroup",
            (0, 5, 9),
            member
            | {
                "SessionTimeoutMs": 10_000,
                "RebalanceTimeoutMs": 10_000,
                "ProtocolType": "other",
                "Protocols": [{"Name": "p"}],
            },
        ),
        ("SyncGroup", (0, 5), member),
        ("Heartbeat", (0, 4), member),
        ("LeaveGroup", (0,), member),
        ("LeaveGroup", (3, 5), {"GroupId": group, "Members": [{"MemberId": "nobody"}]}),
        ("OffsetCommit", (2, 9), commit(group)),
        ("OffsetFetch", (1, 2, 7), {"GroupId": group, "Topics": [{"Name": "t", "PartitionIndexes": [0]}]}),
        ("OffsetFetch", (8, 9), {"Groups": [{"GroupId": group, "Topics": [{"Name": "t", "PartitionIndexes": [0]}]}]}),
        ("OffsetDelete", (0,), {"GroupId": group, "Topics": [{"Name": "t", "Partitions": [{"PartitionIndex": 0}]}]}),
        ("DescribeGroups", (0, 5, 6), {"Groups": [group]}),
        ("DeleteGroups", (0, 2), {"GroupsNames": [group]}),
        (
            "ConsumerGroupHeartbeat",
            (1,),
            member | {"RebalanceTimeoutMs": 10_000, "SubscribedTopicNames": ["t"], "TopicPartitions": []},
        ),
        ("ConsumerGroupDescribe", (1,), {"GroupIds": [group]}),
        ("ShareGroupHeartbeat", (1,), member | {"SubscribedTopicNames": ["t"]}),
        ("ShareGroupDescribe", (1,), {"GroupIds": [group]}),
        ("DescribeShareGroupOffsets", (0, 1), {"Groups": [{"GroupId": group, "Topics": None}]}),
        (
            "AlterShareGroupOffsets",
            (0,),
            {"GroupId": group, "Topics": [{"TopicName": "t", "Partitions": [{"PartitionIndex": 0}]}]},
        ),
        ("DeleteShareGroupOffsets", (0,), {"GroupId": group, "Topics": [{"TopicName": "t"}]}),
        ("StreamsGroupHeartbeat", (0,), member | {"MemberEpoch": 1}),
        ("StreamsGroupDescribe", (0,), {"GroupIds": [group]}),
        ("TxnOffsetCommit", (0, 3, 5), commit(group) | producer),
        ("InitProducerId", (0, 5), {"TransactionalId": transaction, "TransactionTimeoutMs": 10_000}),
        (
            "AddPartitionsToTxn",
            (0, 3),
            {f"V3AndBelow{key}": value for key, value in (producer | {"Topics": topics}).items()},
        ),
        ("AddPartitionsToTxn", (5,), {"Transactions": [producer | {"VerifyOnly": True, "Topics": topics}]}),
        ("AddOffsetsToTxn", (0, 4), producer | {"GroupId": group}),
        ("EndTxn", (0, 4, 5), producer),
        ("DescribeTransactions", (0,), {"TransactionalIds": [transaction]}),
    ]
    for api, versions, fields in requests:
        for version in versions:
            session.compare("not the coordinator", api, version, fields, at)
    for kind, key in enumerate([group, transaction]):
        for version in 1, 3:
            session.compare(key, "FindCoordinator", version, {"KeyType": kind, "Key": key})
        session.compare(key, "FindCoordinator", 6, {"KeyType": kind, "CoordinatorKeys": [key]})
    session.compare("its own", "ListGroups", 5, {})
    session.compare("its own", "ListTransactions", 2, {})


@scenario
def coordinators(session):
    ask_coordinators(session, GROUP, TRANSACTION, at=[2, 3])
    session.compare("of two coordinators", "DescribeGroups", 6, {"Groups": [GROUP, GROUP_OF_3]})
    session.compare(
        "of two coordinators",
        "OffsetFetch",
        9,
        {"Groups": [{"GroupId": each, "Topics": None} for each in (GROUP, GROUP_OF_3)]},
    )
    session.compare(
        "of two coordinators", "DescribeTransactions", 0, {"TransactionalIds": [TRANSACTION, TRANSACTION_OF_3]}
    )


def ask_about_settings(session, broker, at):
    setting = {"Name": "log.cleaner.backoff.ms", "Value": "20000"}
    resource = {"ResourceType": 4, "ResourceName": str(broker)}
    label = f"broker {broker}"
    session.compare(label, "DescribeConfigs", 4, {"Resources": [resource | {"ConfigurationKeys": ["node.id"]}]}, at)
    for api, version in ("AlterConfigs", 2), ("IncrementalAlterConfigs", 1):
        session.compare(
            label, api, version, {"ValidateOnly": True, "Resources": [resource | {"Configs": [setting]}]}, at
        )
    loggers = resource | {"ResourceType": 8}
    session.compare(
        f"loggers of {label}", "DescribeConfigs", 4, {"Resources": [loggers | {"ConfigurationKeys": ["none"]}]}, at
    )
    session.compare(f"loggers of {label}", "IncrementalAlterConfigs", 1, {"Resources": [loggers]}, at)


@scenario
def settings_of_brokers(session):
    for broker in 1, 99:
        ask_about_settings(session, broker, session.running)
    session.compare("brokers and loggers", "ListConfigResources", 1, {"ResourceTypes": [4, 8]})


@scenario
def assignments(session):
    for label, replicas in {"an unknown broker": [1, 99], "a broker twice": [2, 2], "all brokers": [3, 2, 1]}.items():
        session.compare(
            label, "CreateTopics", 4, {"ValidateOnly": True, **TIMEOUT, "Topics": [assigned("new", replicas)]}, at=[2]
        )
        session.compare(
            label,
            "CreatePartitions",
            3,
            {
                "ValidateOnly": True,
                **TIMEOUT,
                "Topics": [{"Name": "t", "Count": 2, "Assignments": [{"BrokerIds": replicas}]}],
            },
            at=[2],
        )
    for factor in 3, 4:
        session.compare(
            f"{factor} replicas",
            "CreateTopics",
            4,
            {
                "ValidateOnly": True,
                **TIMEOUT,
                "Topics": [{"Name": "new", "NumPartitions": 1, "ReplicationFactor": factor}],
            },
        )
    session.compare(
        "unequal partitions",
        "CreateTopics",
        4,
        {"ValidateOnly": True, **TIMEOUT, "Topics": [assigned("new", [1, 2], [3])]},
    )
    session.create("elected", [1, 2])
    session.compare("another order", "AlterPartitionReassignments", 0, reassignment("elected", [2, 1]), at=[3])
    session.compare(
        "another factor",
        "AlterPartitionReassignments",
        1,
        reassignment("elected", [1]) | {"AllowReplicationFactorChange": False},
    )
    session.compare("unclean", "ElectLeaders", 2, election("elected", kind=1))
    session.compare("preferred", "ElectLeaders", 2, election("elected"), at=[3])
    session.compare("preferred again", "ElectLeaders", 2, election("elected"))
    session.settle()
    session.compare("afterwards", "Metadata", 12, {"Topics": [{"Name": "elected"}]})


def twice(fields, *path):
    """The request with each element of one of its arrays twice.

    `path` leads to that array, through the first element of others.
    """
    name, *rest = path
    return fields | {name: [twice(fields[name][0], *rest)] if rest else fields[name] * 2}


@scenario
def repeated_names(session):
    def compare(api, version, fields, *path, at=(1,)):
        for depth in range(1, len(path) + 1):
            session.compare(f"{path[depth - 1]} twice", api, version, twice(fields, *path[:depth]), at)

    session.create("twice", [1, 2])
    group, transaction = name_in_partition("twice", 0), name_in_partition("twice-transaction", 0)
    producer = {"TransactionalId": transaction, **session.producer(transaction)}
    topics, indexes = [{"Name": "twice", "Partitions": [0]}], [{"Name": "twice", "PartitionIndexes": [0]}]
    compare("Produce", 12, session.produce_request("twice"), "TopicData", "PartitionData")
    compare("Fetch", 12, session.fetch_request("t", FetchOffset=END), "Topics", "Partitions")
    compare("ListOffsets", 7, list_offsets_request("t"), "Topics", "Partitions")
    compare("OffsetForLeaderEpoch", 4, epoch_request("t"), "Topics", "Partitions")
    compare("DeleteRecords", 2, delete_records_request("twice", 0), "Topics", "Partitions")
    compare("DescribeProducers", 0, {"Topics": indexes}, "Topics", "PartitionIndexes")
    compare("Metadata", 12, {"Topics": [{"Name": "twice"}]}, "Topics")
    compare("DescribeTopicPartitions", 0, {"Topics": [{"Name": "twice"}], "ResponsePartitionLimit": 10}, "Topics")
    compare("DescribeLogDirs", 4, {"Topics": [{"Topic": "twice", "Partitions": [0]}]}, "Topics", "Partitions")
    compare("AlterReplicaLogDirs", 2, directory_request("/no/such", "twice"), "Dirs", "Topics", "Partitions")
    compare("ElectLeaders", 2, election("twice"), "TopicPartitions", "Partitions")
    compare("AlterPartitionReassignments", 0, reassignment("twice", [1, 2]), "Topics", "Partitions")
    compare("FindCoordinator", 4, {"CoordinatorKeys": [group]}, "CoordinatorKeys")
    compare("OffsetCommit", 8, commit(group, "twice"), "Topics", "Partitions")
    compare("OffsetFetch", 7, {"GroupId": group, "Topics": indexes}, "Topics", "PartitionIndexes")
    compare(
        "OffsetFetch", 8, {"Groups": [{"GroupId": group, "Topics": indexes}]}, "Groups", "Topics", "PartitionIndexes"
    )
    compare("DescribeGroups", 5, {"Groups": [group]}, "Groups")
    compare("ConsumerGroupDescribe", 1, {"GroupIds": [group]}, "GroupIds")
    compare("LeaveGroup", 5, {"GroupId": group, "Members": [{"MemberId": "nobody"}]}, "Members")
    compare(
        "OffsetDelete", 0, {"GroupId": group, "Topics": [{"Name": "twice", "Partitions": [{}]}]}, "Topics", "Partitions"
    )
    compare("DeleteGroups", 2, {"GroupsNames": [group]}, "GroupsNames", at=(1, 2))
    compare("DescribeTransactions", 0, {"TransactionalIds": [transaction]}, "TransactionalIds")
    old = {f"V3AndBelow{key}": value for key, value in (producer | {"Topics": topics}).items()}
    compare("AddPartitionsToTxn", 3, old, "V3AndBelowTopics", "Partitions")
    compare(
        "AddPartitionsToTxn",
        5,
        {"Transactions": [producer | {"Topics": topics}]},
        "Transactions",
        "Topics",
        "Partitions",
    )
    compare("TxnOffsetCommit", 5, commit(group, "twice") | producer, "Topics", "Partitions")
    compare("WriteTxnMarkers", 1, marker_request("twice", session.producer()), "Markers")
    resource = {"ResourceType": 2, "ResourceName": "twice"}
    compare(
        "DescribeConfigs",
        4,
        {"Resources": [resource | {"ConfigurationKeys": ["segment.ms"]}]},
        "Resources",
        "ConfigurationKeys",
    )
    change = resource | {"Configs": [{"Name": "segment.ms", "Value": "9000000"}]}
    compare("IncrementalAlterConfigs", 1, {"Resources": [change]}, "Resources", "Configs")
    compare("ListConfigResources", 1, {"ResourceTypes": [4]}, "ResourceTypes")
    compare("ListTransactions", 2, {"StateFilters": ["Unheard"]}, "StateFilters")
    compare("DescribeUserScramCredentials", 0, {"Users": [{"Name": "nobody"}]}, "Users")
    compare("AlterUserScramCredentials", 0, {"Deletions": [{"Name": "nobody", "Mechanism": 1}]}, "Deletions")
    quota = {
        "Entity": [{"EntityType": "client-id", "EntityName": "twice"}],
        "Ops": [{"Key": "producer_byte_rate", "Value": 1e9}],
    }
    compare("AlterClientQuotas", 1, {"ValidateOnly": True, "Entries": [quota]}, "Entries", "Ops")
    compare(
        "CreateTopics", 4, {"ValidateOnly": True, **TIMEOUT, "Topics": [assigned("new", [1])]}, "Topics", "Assignments"
    )
    compare(
        "CreatePartitions", 3, {**TIMEOUT, "Topics": [{"Name": "twice", "Count": 2, "Assignments": None}]}, "Topics"
    )
    compare("DeleteTopics", 5, {**TIMEOUT, "TopicNames": ["twice"]}, "TopicNames")
    compare("DeleteTopics", 6, {**TIMEOUT, "Topics": [{"Name": None, "TopicId": session.topic_ids["twice"]}]}, "Topics")


@scenario
def stopped_broker(session):
    """Broker 3 has led "taken-over", has followed in "followed", and has the only replica of "offline"."""
    for topic, replicas in {"taken-over": [3, 1], "followed": [1, 3], "offline": [3]}.items():
        session.create(topic, replicas)
        session.produce(topic, node=replicas[0])
        session.await_high_watermark(topic, 2, replicas)
    session.stop(3)
    for topic in "taken-over", "followed", "offline":
        for version in 0, 1, 5, 12:
            session.compare(topic, "Metadata", version, {"Topics": [{"Name": topic}]})
        session.compare(
            topic, "DescribeTopicPartitions", 0, {"Topics": [{"Name": topic}], "ResponsePartitionLimit": 10}
        )
        for version in 9, 13:
            session.compare(topic, "Produce", version, session.produce_request(topic))
        for version in 10, 16:
            session.compare(topic, "Fetch", version, session.fetch_request(topic, FetchOffset=2))
        session.compare(topic, "ListOffsets", 7, list_offsets_request(topic))
        session.compare(topic, "OffsetForLeaderEpoch", 4, epoch_request(topic))
        session.compare(topic, "DeleteRecords", 2, delete_records_request(topic, 2))
        session.compare(topic, "DescribeProducers", 0, {"Topics": [{"Name": topic, "PartitionIndexes": [0]}]})
        session.compare(topic, "WriteTxnMarkers", 1, marker_request(topic, session.open_transaction), at=[2])
        session.compare(topic, "OffsetCommit", 8, commit(GROUP, topic), at=[1])
        for kind in 0, 1:
            session.compare(f"{topic}, type {kind}", "ElectLeaders", 2, election(topic, kind), at=[2])
    for includes_fenced in False, True:
        session.compare(f"fenced {includes_fenced}", "DescribeCluster", 2, {"IncludeFencedBrokers": includes_fenced})
    ask_about_settings(session, 3, at=[1])
    session.compare("brokers and loggers", "ListConfigResources", 1, {"ResourceTypes": [4, 8]})


@scenario
def stopped_coordinator(session):
    ask_coordinators(session, GROUP_OF_3, TRANSACTION_OF_3, at=[1])
    for version in 9, 12:
        request = session.produce_request("followed", session.open_transaction, TRANSACTION_OF_3)
        session.compare("in a transaction", "Produce", version, request, at=[1])
    request = commit(GROUP) | {"TransactionalId": TRANSACTION_OF_3, **session.open_transaction}
    session.compare("at the group's coordinator", "TxnOffsetCommit", 5, request, at=[1])


@scenario
def assignments_to_a_stopped_broker(session):
    def describe(label, topic):
        session.settle()
        session.compare(label, "Metadata", 12, {"Topics": [{"Name": topic}]}, at=[2])

    for topic, replicas in {"first-stopped": [3, 1], "all-stopped": [3]}.items():
        session.compare(topic, "CreateTopics", 4, {**TIMEOUT, "Topics": [assigned(topic, replicas)]}, at=[2])
        describe(topic, topic)
    session.compare(
        "three replicas",
        "CreateTopics",
        4,
        {"ValidateOnly": True, **TIMEOUT, "Topics": [{"Name": "new", "NumPartitions": 1, "ReplicationFactor": 3}]},
        at=[2],
    )
    for topic, replicas in {"followed": [3, 2], "offline": [3]}.items():
        session.compare(
            topic,
            "CreatePartitions",
            3,
            {**TIMEOUT, "Topics": [{"Name": topic, "Count": 2, "Assignments": [{"BrokerIds": replicas}]}]},
            at=[2],
        )
        describe(f"more partitions of {topic}", topic)
    session.create("waiting", [1, 2])
    listing = {**TIMEOUT, "Topics": [{"Name": "waiting", "PartitionIndexes": [0]}]}
    for label, replicas in {"to the stopped broker": [1, 3], "cancelled": None}.items():
        session.compare(label, "AlterPartitionReassignments", 0, reassignment("waiting", replicas), at=[2])
        describe(label, "waiting")
        session.compare(label, "ListPartitionReassignments", 0, listing)
        for path in ("Topics",), ("Topics", "PartitionIndexes"):
            session.compare(
                f"{label}, {path[-1]} twice", "ListPartitionReassignments", 0, twice(listing, *path), at=[2]
            )
    session.compare("away from it", "AlterPartitionReassignments", 0, reassignment("taken-over", [1]), at=[2])
    # Martlet first reads the replica that stays.
    session.partition("taken-over", lambda row: row["ReplicaNodes"] == [1])
    describe("away from it", "taken-over")
    session.compare("on the stopped broker", "DeleteTopics", 5, {**TIMEOUT, "TopicNames": ["offline"]}, at=[2])
    describe("deleted", "offline")
    session.compare("the stopped broker", "UnregisterBroker", 0, {"BrokerId": 3}, at=[2])
    describe("unregistered", "followed")
    session.compare("unregistered", "DescribeCluster", 2, {"IncludeFencedBrokers": True})
