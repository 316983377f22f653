"""Transactions as four clients see them, with the corners in which Apache Kafka does what one would not guess."""

import struct
import subprocess

import pytest
from confluent_kafka import KafkaError, KafkaException, TopicPartition

from testkit import aging, clients, groups, raw, record_batches, transactions
from testkit.transactional_clients import AIOKafka, Confluent, Java, JavaError, KafkaPython, begin_with
from testkit.transactions import call, described, read_settled, wait_for_state
from testkit.waiting import wait_until

PYTHON_CLIENTS = [Confluent, KafkaPython, AIOKafka]
NIGHTLY_JAVA = pytest.param(Java, marks=pytest.mark.nightly)
PLACE = ("t", 0)


@pytest.fixture
def broker(request, make_broker):
    broker = make_broker(settings=transactions.SETTINGS | getattr(request, "param", {})).start()
    clients.create_topic(broker, "t")
    return broker


@pytest.fixture
def steps(kafka_tools, java_classes):
    with kafka_tools.start_class(java_classes, "Steps", kafka_tools.broker.address, stdin=subprocess.PIPE) as program:
        yield program


@pytest.fixture
def make(request, broker):
    """Makes producers that are ready for a transaction."""

    def make(kind, transactional_id="writer", **options):
        if kind is Java:
            return Java(request.getfixturevalue("steps"), transactional_id, **options)
        producer = kind(broker, transactional_id, **options)
        request.addfinalizer(producer.close)
        return producer

    return make


def committed(broker, group="g"):
    return groups.committed(broker, group, [PLACE]).get(PLACE)


def stored_epochs(broker):
    batches, at = raw.Raw(broker).fetch("t", 0, 0)[1], 0
    for _, _, size in record_batches.batch_spans(batches):
        yield struct.unpack_from(">h", batches, at + 51)[0]
        at += size


@pytest.mark.martlet
@pytest.mark.nightly
@pytest.mark.parametrize("kind", [*PYTHON_CLIENTS, Java])
def test_a_producer_gets_a_new_id_when_its_epochs_are_used_up(broker, make, kind):
    """Java's producer uses an epoch for each transaction, and the others one for each instance."""
    aging.use_epochs(broker, "writer", next_epoch=aging.LAST_EPOCH)
    first_id = described(broker, "writer")["producerId"]
    producer = make(kind)
    begin_with(producer, "t", "first").commit()
    begin_with(producer, "t", "second").commit()
    begin_with(producer, "t", "fenced")
    begin_with(make(kind), "t", "third").commit()
    assert described(broker, "writer")["producerId"] != first_id
    assert read_settled(broker.restart_after_kill(), "t") == ["first", "second", "third"]
    assert next(stored_epochs(broker)) == aging.LAST_EPOCH


@pytest.mark.parametrize("kind", [*PYTHON_CLIENTS, pytest.param(Java, marks=pytest.mark.gate)])
def test_records_and_offsets_count_only_when_they_are_committed(broker, make, kind):
    producer = begin_with(make(kind), "t", "first")
    producer.send_offset("g", "t", 1)
    assert transactions.read(broker, "t") == [[]]
    producer.commit()
    assert committed(broker) == 1

    begin_with(producer, "t", "aborted").send_offset("g", "t", 2)
    producer.abort()
    assert committed(broker) == 1

    begin_with(producer, "t", "last").commit()
    assert producer.consume("readers", "t", 6) == ["first", "last"]
    assert committed(broker, "readers") == 6, "past the marker"
    assert transactions.read(broker, "t", isolation="read_uncommitted") == [["first", "aborted", "last"]]
    assert list(stored_epochs(broker)) == ([0, 1, 1, 2, 2, 3] if kind is Java else [0] * 6)


@pytest.mark.parametrize("kind", [*PYTHON_CLIENTS, NIGHTLY_JAVA])
def test_a_second_producer_fences_the_first_and_aborts_its_transaction(broker, make, kind):
    first = begin_with(make(kind), "t", "fenced")
    first.send_offset("g", "t", 1)
    second = make(kind)
    with pytest.raises(Exception) as raised:
        first.commit()
    assert ("_FENCED" if kind is Confluent else "ProducerFenced") in repr(raised.value)
    begin_with(second, "t", "second").commit()
    assert read_settled(broker, "t") == ["second"]
    assert committed(broker) is None


@pytest.mark.nightly
def test_fencing_takes_one_epoch_of_an_idle_producer_and_two_of_a_busy_one(broker, make):
    def state():
        found = described(broker, "writer")
        return found["transactionState"], found["producerEpoch"]

    make(Java)
    second = make(Java)
    assert state() == ("Empty", 1)
    begin_with(second, "t", "open")
    make(Java)
    assert state() == ("Empty", 3)


@pytest.mark.nightly
def test_a_fenced_java_producer_sees_another_exception_if_it_sends(make):
    first = begin_with(make(Java), "t", "open")
    second = make(Java)
    for operation in (lambda: first.send("t", "late"), first.commit):
        with pytest.raises(JavaError, match="InvalidProducerEpochException"):
            operation()
    begin_with(second, "t", "open")
    make(Java)
    with pytest.raises(JavaError, match="ProducerFencedException"):
        second.abort()


@pytest.mark.nightly
@pytest.mark.parametrize("kind, error", [(Confluent, "_FENCED"), (Java, "InvalidTxnStateException")])
def test_a_commit_after_the_timeout_is_the_end_of_the_producer(broker, make, kind, error):
    producer = begin_with(make(kind, timeout=4000), "t", "slow")
    wait_for_state(broker, "writer", "CompleteAbort")
    for operation in (producer.commit, producer.begin):
        with pytest.raises((JavaError, KafkaException), match=error):
            operation()
    assert read_settled(broker, "t") == []


@pytest.mark.nightly
@pytest.mark.parametrize(
    "broker",
    [{"transactional.id.expiration.ms": 4000, "transaction.remove.expired.transaction.cleanup.interval.ms": 100}],
    indirect=True,
)
def test_an_expired_id_ends_the_producer_of_java_and_not_that_of_confluent(broker, make):
    java, confluent = make(Java, "java"), make(Confluent, "confluent")
    wait_until(lambda: call(broker, "ListTransactions", 0)["transactionStates"] == [], seconds=120)
    for operation in (lambda: begin_with(java, "t", "java"), java.abort):
        with pytest.raises(JavaError, match="InvalidPidMappingException"):
            operation()
    with pytest.raises(KafkaException):
        begin_with(confluent, "t", "expired")
    confluent.abort()
    begin_with(confluent, "t", "again").commit()
    assert read_settled(broker, "t") == ["again"]


def with_pending_offset(producer):
    producer.begin()
    producer.send_offset("g", "t", 5)
    return producer


def test_pending_offsets_make_only_readers_of_committed_data_wait(broker, make):
    producer = with_pending_offset(make(Confluent))
    careful, hasty = (transactions.consumer(broker, "g", level) for level in ("read_committed", "read_uncommitted"))
    place = [TopicPartition(*PLACE)]
    assert hasty.committed(place, transactions.PATIENCE_SECONDS)[0].offset < 0
    with pytest.raises(KafkaException, match="_TIMED_OUT"):
        careful.committed(place, 1)
    producer.commit()
    assert careful.committed(place, transactions.PATIENCE_SECONDS)[0].offset == 5
    careful.close()
    hasty.close()


def test_a_later_ordinary_commit_beats_that_of_the_transaction(broker, make):
    producer = with_pending_offset(make(Confluent))
    groups.commit(broker, "g", {PLACE: 2})
    producer.commit()
    assert committed(broker) == 2
    assert committed(broker.restart_after_kill()) == 2


def test_pending_offsets_do_not_protect_a_group(broker, make):
    producer = with_pending_offset(make(Confluent))
    assert call(broker, "DeleteGroups", 2, groupsNames=["g"])["results"][0]["errorCode"] == KafkaError.NO_ERROR
    producer.commit()
    wait_for_state(broker, "writer", "CompleteCommit")
    assert committed(broker) is None
    assert committed(broker.restart_after_kill()) is None


def test_the_index_of_aborted_transactions_appears_with_the_first(broker, make):
    def sizes():
        return [file.stat().st_size for file in broker.data.glob("t-0/*.txnindex")]

    producer = make(Confluent)
    begin_with(producer, "t", "committed").commit()
    wait_for_state(broker, "writer", "CompleteCommit")
    assert sizes() == []
    begin_with(producer, "t", "aborted").abort()
    wait_for_state(broker, "writer", "CompleteAbort")
    broker.stop()
    assert sizes() == [34]


@pytest.mark.parametrize("kind", [Confluent, NIGHTLY_JAVA])
def test_neither_a_deleted_topic_nor_deleted_records_hold_up_a_commit(broker, make, kind):
    clients.create_topic(broker, "gone")
    producer = begin_with(make(kind), "t", "deleted")
    producer.send("gone", "deleted")
    assert (
        call(broker, "DeleteTopics", 4, topicNames=["gone"], timeoutMs=30_000)["responses"][0]["errorCode"]
        == KafkaError.NO_ERROR
    )
    call(broker, "DeleteRecords", 2, topics=[{"name": "t", "partitions": [{"offset": -1}]}], timeoutMs=30_000)
    assert transactions.ends([broker], "t", stable=True) == [1]
    producer.commit()
    wait_for_state(broker, "writer", "CompleteCommit")
    assert transactions.settled_ends([broker], "t") == [2]
