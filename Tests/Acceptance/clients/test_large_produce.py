"""A produce request of many megabytes is appended in parts, and still has one response that is right for every
batch.
"""

import pytest

from testkit import clients, transactions
from testkit.hostile import Peer
from testkit.record_batches import build_batch
from testkit.waiting import wait_until
from testkit.wire import frame, parse

PARTITIONS = 24
CORRUPT_MESSAGE, UNKNOWN_TOPIC_OR_PARTITION = 2, 3


def value_of(partition):
    return f"{partition:02}" * 450_000


def batch(value, producer=-1, epoch=-1, is_transactional=False):
    return build_batch(
        [("k", value)],
        timestamp=-1,
        transactional=is_transactional,
        producer_id=producer,
        producer_epoch=epoch,
        sequence=min(producer, 0),
    )


def request(batches, acks=-1, transactional_id=None):
    rows = [{"index": index, "records": content} for index, content in batches.items()]
    return frame(
        "Produce",
        12,
        {
            "transactionalId": transactional_id,
            "acks": acks,
            "timeoutMs": 60_000,
            "topicData": [{"name": "t", "partitionData": rows}],
        },
    )


def outcomes(response):
    rows = parse("Produce", 12, response)["responses"][0]["partitionResponses"]
    return {row["index"]: (row["errorCode"], row["baseOffset"]) for row in rows}


def producer_id(broker, transactional_id):
    found = {}

    def is_given():
        transactions.call(broker, "FindCoordinator", 4, keyType=1, coordinatorKeys=["writer"])
        found.update(
            transactions.call(
                broker,
                "InitProducerId",
                5,
                transactionalId=transactional_id,
                transactionTimeoutMs=60_000,
                producerId=-1,
                producerEpoch=-1,
            )
        )
        return found["errorCode"] == 0

    wait_until(is_given, seconds=120)
    return found["producerId"], found["producerEpoch"]


@pytest.mark.parametrize("acks", [-1, 1, 0])
def test_a_later_request_comes_behind_all_parts(broker, acks):
    clients.create_topic(broker, "t", PARTITIONS)
    large = request({index: batch(value_of(index)) for index in range(PARTITIONS)}, acks)
    with Peer(broker) as peer:
        peer.send(large + request({index: batch("later") for index in range(PARTITIONS)}))
        for offset in (0, 1) if acks else (1,):
            assert outcomes(peer.read_response()) == dict.fromkeys(range(PARTITIONS), (0, offset))
    assert transactions.read(broker, "t", PARTITIONS) == [[value_of(index), "later"] for index in range(PARTITIONS)]


def test_refusals_and_duplicates_keep_their_places(broker):
    clients.create_topic(broker, "t", PARTITIONS)
    producer = producer_id(broker, None)
    batches = {index: batch(value_of(index), *producer) for index in [99, *range(PARTITIONS)]}
    expected = dict.fromkeys(range(PARTITIONS), (0, 0)) | {99: (UNKNOWN_TOPIC_OR_PARTITION, -1)}
    for index in (1, 12, 23):
        batches[index], expected[index] = batches[index][:-2] + b"xx", (CORRUPT_MESSAGE, -1)
    with Peer(broker) as peer:
        for _ in range(2):
            assert outcomes(peer.call(request(batches))) == expected
    assert transactions.ends([broker], "t", PARTITIONS) == [expected[index][1] + 1 for index in range(PARTITIONS)]


def test_all_parts_belong_to_the_transaction(broker):
    clients.create_topic(broker, "t", PARTITIONS)
    producer, epoch = producer_id(broker, "writer")
    batches = {index: batch(value_of(index), producer, epoch, is_transactional=True) for index in range(PARTITIONS)}
    with Peer(broker) as peer:
        assert outcomes(peer.call(request(batches, transactional_id="writer"))) == dict.fromkeys(
            range(PARTITIONS), (0, 0)
        )
    assert transactions.ends([broker], "t", PARTITIONS, stable=True) == [0] * PARTITIONS
    ended = transactions.call(
        broker, "EndTxn", 5, transactionalId="writer", producerId=producer, producerEpoch=epoch, committed=1
    )
    assert ended["errorCode"] == 0
    assert transactions.settled_ends([broker], "t", PARTITIONS) == [2] * PARTITIONS
    assert transactions.read(broker, "t", PARTITIONS) == [[value_of(index)] for index in range(PARTITIONS)]


def test_the_quota_counts_the_request_once(broker):
    clients.create_topic(broker, "t", PARTITIONS)
    quota = {
        "entity": [{"entityType": "client-id", "entityName": None}],
        "ops": [{"key": "producer_byte_rate", "value": 1e5, "remove": 0}],
    }
    assert transactions.call(broker, "AlterClientQuotas", 1, entries=[quota])["entries"][0]["errorCode"] == 0
    large = request({index: batch(value_of(index)) for index in range(PARTITIONS)})
    with Peer(broker) as peer:
        pause = parse("Produce", 12, peer.call(large))["throttleTimeMs"]
    # What the quota's window of about ten seconds allows is not paid for.
    assert len(large) / 100 - 12_000 < pause < len(large) / 100
