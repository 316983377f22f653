"""A member of a streams group that speaks the protocol of Kafka 4.4 itself, and the description of a word count."""

from testkit.transaction_protocol import Request

SOURCE, PROCESSOR, SINK = 1, 2, 3
NOT_REQUESTED, NOT_STORED, AVAILABLE = 0, 1, 3
LEAVE, LEAVE_FOR_A_WHILE = -1, -2


def node(name, kind, successors=(), reads=(), writes=None, stores=()):
    return {
        "name": name,
        "nodeType": kind,
        "sourceTopics": list(reads),
        "sinkTopic": writes,
        "stores": list(stores),
        "successors": list(successors),
    }


def description(*subtopologies, global_stores=()):
    """Each subtopology is a list of nodes, and each global store a pair of a source and a processor."""
    return {
        "subtopologies": [{"subtopologyId": str(index), "nodes": nodes} for index, nodes in enumerate(subtopologies)],
        "globalStores": [{"source": source, "processor": processor} for source, processor in global_stores],
    }


WORD_COUNT = description(
    [
        node("KSTREAM-SOURCE-0000000000", SOURCE, ["split-words", "archive"], reads=["lines"]),
        node("split-words", PROCESSOR, ["drop-stop-words"]),
        node("drop-stop-words", PROCESSOR, ["by-word", "archive"]),
        node("by-word", SINK, writes="counter-words-repartition"),
        node("archive", SINK, writes="archive"),
    ],
    [
        node("KSTREAM-SOURCE-0000000005", SOURCE, ["count"], reads=["counter-words-repartition"]),
        node("count", PROCESSOR, ["KSTREAM-SINK-0000000007"], stores=["counts"]),
        node("KSTREAM-SINK-0000000007", SINK, writes="counts"),
    ],
    global_stores=[
        (
            node("stop-words-source", SOURCE, ["stop-words-loader"], reads=["stop-words"]),
            node("stop-words-loader", PROCESSOR, stores=["stop-words"]),
        )
    ],
)


class StreamsMember:
    """A member of the group `counter`, which reads the topic `lines`. `peer` is a connection to its coordinator."""

    def __init__(self, peer, name="first", version=1, **identity):
        self.peer = peer
        self.version = version
        self.epoch = 0
        self.identity = {"groupId": "counter", "memberId": name, **identity}

    def joining(self, **values):
        return Request(
            "StreamsGroupHeartbeat",
            self.version,
            **self.identity,
            rebalanceTimeoutMs=60_000,
            processId="process",
            activeTasks=[],
            standbyTasks=[],
            warmupTasks=[],
            topology={"subtopologies": [{"subtopologyId": "0", "sourceTopics": ["lines"]}]},
            **values,
        )

    def join(self, **values):
        Request("FindCoordinator", 3, key="counter").done(self.peer)
        return self._send(self.joining(**values))

    def heartbeat(self, epoch=None, **values):
        values["memberEpoch"] = self.epoch if epoch is None else epoch
        return self._send(Request("StreamsGroupHeartbeat", self.version, **self.identity, **values))

    def _send(self, heartbeat):
        response = heartbeat.done(self.peer)
        self.epoch = response["memberEpoch"]
        return response

    def push(self, topology, **values):
        """Sends a description, and returns the error code."""
        values = self.identity | {"topologyDescription": topology} | values
        return Request("StreamsGroupTopologyDescriptionUpdate", 0, **values).call(self.peer)["errorCode"]


def describing(with_topology=True):
    return Request("StreamsGroupDescribe", 1, groupIds=["counter"], includeTopologyDescription=with_topology)
