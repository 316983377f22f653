"""A transactional producer that speaks the protocol itself, so that a test can keep its requests and send them
again.
"""

import collections

from testkit import group_protocol, hostile, wire
from testkit.record_batches import build_batch
from testkit.waiting import wait_for_value

NOT_ENOUGH_REPLICAS, POLICY_VIOLATION, OUT_OF_ORDER, INVALID_EPOCH, INVALID_MAPPING = 19, 44, 45, 47, 49
CONCURRENT, FENCED, ABORTABLE = 51, 90, 120
RETRIED = {*group_protocol.RETRIED, NOT_ENOUGH_REPLICAS, CONCURRENT}


def errors(response):
    """The error codes anywhere in a response, but 0."""
    if isinstance(response, list):
        return set().union(*map(errors, response))
    if not isinstance(response, dict):
        return set()
    return errors(list(response.values())) | {
        code for name, code in response.items() if name.endswith("rrorCode") and code
    }


class Request:
    def __init__(self, api, version, **values):
        self.api, self.version, self.frame = api, version, wire.frame(api, version, values, client="till")

    def read_response(self, peer):
        return wire.parse(self.api, self.version, peer.read_response())

    def call(self, peer):
        peer.send(self.frame)
        return self.read_response(peer)

    def errors(self, peer):
        return errors(self.call(peer))

    def done(self, peer):
        """The response without errors, after as many tries as that takes."""
        response = wait_for_value(lambda: self.call(peer), lambda response: not errors(response) & RETRIED)
        assert not errors(response), response
        return response


def coordinator(peer, key, kind=1):
    return Request("FindCoordinator", 3, key=key, keyType=kind).done(peer)["nodeId"]


class Producer:
    """Writes to the topic `t`. Methods whose names are those of requests only make them."""

    def __init__(self, broker, version=1, name="shop", timeout=600_000):
        self.version, self.name, self.peer = version, name, hostile.Peer(broker)
        coordinator(self.peer, name)
        self.become(Request("InitProducerId", 5, transactionalId=name, transactionTimeoutMs=timeout).done(self.peer))

    def become(self, response):
        self.id, self.epoch, self.sequences = response["producerId"], response["producerEpoch"], collections.Counter()

    def request(self, api, version, **values):
        return Request(api, version, transactionalId=self.name, producerId=self.id, producerEpoch=self.epoch, **values)

    def add_partitions(self, partitions=(0,)):
        return Request(
            "AddPartitionsToTxn",
            3,
            v3AndBelowTransactionalId=self.name,
            v3AndBelowProducerId=self.id,
            v3AndBelowProducerEpoch=self.epoch,
            v3AndBelowTopics=[{"name": "t", "partitions": list(partitions)}],
        )

    def add_offsets(self):
        return self.request("AddOffsetsToTxn", 3, groupId="g")

    def produce(self, value, partitions=(0,), key=b"key"):
        def batch(partition):
            records = build_batch(
                [(key, value)],
                transactional=True,
                producer_id=self.id,
                producer_epoch=self.epoch,
                sequence=self.sequences[partition],
            )
            return {"index": partition, "records": records}

        topics = [{"name": "t", "partitionData": [batch(each) for each in partitions]}]
        return self.request("Produce", 10 + self.version, acks=-1, timeoutMs=60_000, topicData=topics)

    def offset_commit(self, offset):
        topics = [{"name": "t", "partitions": [{"committedOffset": offset}]}]
        return self.request("TxnOffsetCommit", 3 + self.version, groupId="g", topics=topics)

    def end_txn(self, commit):
        return self.request("EndTxn", 3 + self.version, committed=commit)

    def marker(self, commit, topic=None, **values):
        return Request(
            "WriteTxnMarkers",
            2,
            markers=[
                {
                    "producerId": self.id,
                    "producerEpoch": self.epoch + self.version - 1,
                    "transactionResult": commit,
                    "transactionVersion": self.version,
                    "topics": [{"name": "t", "partitionIndexes": [0], **(topic or {})}],
                    **values,
                }
            ],
        )

    def write(self, value, partitions=(0,)):
        if self.version == 1:
            self.add_partitions(partitions).done(self.peer)
        self.produce(value, partitions).done(self.peer)
        self.sequences.update(partitions)

    def finish(self, commit):
        response = self.end_txn(commit).done(self.peer)
        if self.version == 2:
            self.become(response)
