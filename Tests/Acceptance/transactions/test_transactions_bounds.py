"""Transactions at their limits, on a full disk, and as an operator sees them."""

import re
import urllib.request

import pytest

from testkit import cli, clients, group_protocol, transactions
from testkit import transaction_protocol as protocol
from testkit.hostile import MIB, Memory, Peer
from testkit.reserved_ports import reserve_port
from testkit.transaction_protocol import Producer, Request
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
UNSYNCED = {"log.flush.interval.messages": 1 << 60}


def initialize(name):
    return Request("InitProducerId", 0, transactionalId=name, transactionTimeoutMs=60_000)


def scrape(address):
    with urllib.request.urlopen(f"http://{address}/metrics") as response:
        return response.read().decode()


def listed(broker):
    return Request("ListTransactions", 0).done(Peer(broker))["transactionStates"]


@pytest.mark.nightly
def test_a_hundred_thousand_ids_take_little_memory_and_are_loaded_again(make_broker):
    broker = make_broker(settings=UNSYNCED | {"transaction.state.log.num.partitions": 1}).start()
    Producer(broker)
    peers, pattern = [Peer(broker) for _ in range(50)], initialize("checkout-service-######").frame
    with Memory(broker, "100,000 transactional ids") as memory:
        for first in range(0, 100_000, len(peers)):
            for number, peer in enumerate(peers, first):
                peer.send(pattern.replace(b"######", b"%06d" % number))
            assert all(peer.read_response()[8:10] == b"\0\0" for peer in peers)
    assert memory.growth < 100 * MIB
    broker.restart_after_kill()
    # A coordinator that responded before it has loaded the last id would take it for a new one.
    last, peer = initialize("checkout-service-099999"), Peer(broker)
    while (response := last.call(peer))["errorCode"] == group_protocol.LOADING:
        pass
    assert (response["errorCode"], response["producerEpoch"]) == (0, 1)
    assert len(listed(broker)) == 100_001


def test_new_ids_are_refused_when_their_memory_is_used_up(make_broker):
    broker = make_broker(
        settings={"martlet.state.max.bytes": 160_000, "transaction.state.log.num.partitions": 1}
    ).start()
    clients.create_topic(broker, "t")
    producer = Producer(broker)
    responses = [initialize(letter * 20_000).errors(producer.peer) for letter in "abcde"]
    assert responses == [set()] * 4 + [{protocol.POLICY_VIOLATION}]
    wait_until(lambda: "its budget for transactions (martlet.state.max.bytes)" in broker.log_text())
    producer.write("a")
    producer.finish(commit=True)
    assert transactions.read_settled(broker, "t") == ["a"]


@pytest.mark.nightly
def test_a_transaction_over_ten_thousand_partitions_ends_although_the_broker_is_killed(make_broker, small_disk):
    # The record with all partitions is larger than what the broker takes from clients.
    broker = make_broker(
        small_disk(1_024) / "broker", settings={"martlet.shards": 2, "message.max.bytes": 10_000}
    ).start()
    clients.create_topic(broker, "t", 10_000)
    producer = Producer(broker, version=2)
    producer.write("a", range(10_000))
    assert set(transactions.ends([broker], "t", 10_000, stable=True)) == {0}
    producer.finish(commit=True)
    broker.restart_after_kill()
    transactions.wait_for_state(broker, "shop", "CompleteCommit")
    # A partition that had its marker before the kill may get a second one.
    assert set(transactions.settled_ends([broker], "t", 10_000)) <= {2, 3}
    assert transactions.read(broker, "t") == [["a"]]


def test_thousands_of_transactions_time_out_at_the_same_moment(make_broker):
    broker = make_broker(settings=UNSYNCED | {"transaction.state.log.num.partitions": 1}).start()
    peer, rows = Producer(broker).peer, []
    for name in map(str, range(3_000)):
        response = Request("InitProducerId", 0, transactionalId=name, transactionTimeoutMs=100).done(peer)
        rows.append({"transactionalId": name, "producerId": response["producerId"]})
    Request("AddPartitionsToTxn", 4, transactions=rows).done(peer)
    wait_until(lambda: sum(row["transactionState"] == "CompleteAbort" for row in listed(broker)) == 3_000)


def test_a_producer_goes_on_when_its_epochs_are_used_up(make_broker):
    broker = make_broker(settings=UNSYNCED).start()
    clients.create_topic(broker, "t")
    first, again = Producer(broker), initialize("shop").frame
    for _ in range(32_764):
        first.peer.call(again)
    producer = Producer(broker, version=2)
    for value in "abc":
        producer.write(value)
        producer.finish(commit=True)
    assert producer.id != first.id and producer.epoch == 1
    assert transactions.read_settled(broker, "t") == list("abc")


def test_a_transaction_ends_when_a_full_disk_has_space_again(make_broker, small_disk):
    disk = small_disk(64)
    broker = make_broker(disk / "broker", settings=transactions.SETTINGS).start()
    clients.create_topic(broker, "t", 2)
    producer = Producer(broker)
    producer.write("a")
    # The marker is the first batch of this partition, so it needs a new block.
    producer.add_partitions([1]).done(producer.peer)
    with pytest.raises(OSError):
        (disk / "ballast").write_bytes(bytes(64 * MIB))
    producer.finish(commit=True)
    assert producer.add_partitions().errors(producer.peer) == {protocol.CONCURRENT}
    (disk / "ballast").unlink()
    producer.write("b")
    producer.finish(commit=True)
    assert transactions.read_settled(broker, "t") == ["a", "b"]


@pytest.mark.parametrize("sequence", [0, 2**31 - 1])
def test_a_batch_does_not_overtake_one_that_could_not_be_verified(make_broker, sequence):
    producer = Producer(make_broker("elsewhere").start())
    producer.sequences[0] = sequence
    broker = make_broker().start()
    clients.create_topic(broker, "t")
    peer, first = Peer(broker), producer.produce("first")
    assert first.errors(peer) == {protocol.NOT_ENOUGH_REPLICAS}, "this broker has no coordinators yet"
    here = Producer(broker)
    assert here.id == producer.id
    here.add_partitions().done(here.peer)
    here.sequences[0] = (sequence + 1) % 2**31
    second = here.produce("second")
    assert [request.errors(peer) for request in (second, first, second)] == [{protocol.OUT_OF_ORDER}, set(), set()]


def test_a_marker_wakes_a_reader_that_waits_for_many_bytes(broker):
    clients.create_topic(broker, "t")
    producer, reader = Producer(broker), Peer(broker)
    producer.write("x" * 10_000)
    fetch = Request(
        "Fetch",
        11,
        replicaId=-1,
        maxWaitMs=600_000,
        minBytes=5_000,
        maxBytes=MIB,
        isolationLevel=1,
        topics=[{"topic": "t", "partitions": [{"partitionMaxBytes": MIB}]}],
    )
    reader.send(fetch.frame)
    producer.finish(commit=True)
    assert len(fetch.read_response(reader)["responses"][0]["partitions"][0]["records"]) > 10_000


def test_metrics_and_the_log_say_who_holds_a_partition_back(make_broker):
    http = f"127.0.0.1:{reserve_port()}"
    broker = make_broker(settings={"martlet.http.listeners": http, "martlet.shards": 2}).start()

    def shows(*series):
        text = scrape(http)
        return [f"\n{each}" in text for each in series]

    clients.create_topic(broker, "t", 2)
    slow, dead = Producer(broker), Producer(broker, name="dead", timeout=1)
    slow.write("a", [1])
    dead.add_partitions([0, 1]).done(dead.peer)
    held = (
        f'martlet_last_stable_offset_held_seconds{{topic="t",partition="1",producer_id="{slow.id}"}}',
        f'martlet_transaction_open_seconds{{transactional_id="shop",producer_id="{slow.id}",client_id="till",client_host="127.0.0.1"}}',
        'martlet_transactions_open{state="Ongoing"} 1',
    )
    wait_until(lambda: all(shows(*held, "martlet_transaction_timeouts_total 1", "martlet_transactional_ids 2")))
    assert re.findall("aborted a transaction that timed out (.*)", broker.log_text()) == [
        f"id=dead producer={dead.id} client=till host=127.0.0.1 timeout_ms=1 partitions=t-0,t-1"
    ]
    slow.finish(commit=True)
    wait_until(lambda: not any(shows(*held)))
    assert shows('martlet_transactions_total{outcome="commit"} 1') == [True]


def test_a_group_does_not_lag_behind_markers_and_aborted_records(make_broker):
    http = f"127.0.0.1:{reserve_port()}"
    broker = make_broker(settings={"martlet.http.listeners": http}).start()
    clients.create_topic(broker, "t")
    producer = Producer(broker, version=2)
    protocol.coordinator(producer.peer, "g", kind=0)
    producer.write("read")
    producer.offset_commit(1).done(producer.peer)
    producer.finish(commit=True)
    producer.write("aborted")
    # While the transaction is open, its record may still come.
    for lag in (2, 0):
        wait_until(lambda: re.search(rf"kafka_consumergroup_lag{{.*}} {lag}\n", scrape(http)))
        assert not re.search(r"kafka_consumergroup_lag_seconds{.*} (?!0\n)", scrape(http))
        producer.finish(commit=False)
    producer.write("unread")
    producer.finish(commit=True)
    wait_until(lambda: re.search(r"kafka_consumergroup_lag_seconds{.*} (?!0\n)", scrape(http)))


def test_the_topic_of_the_coordinators_can_neither_grow_nor_go(broker):
    peer, name = Producer(broker).peer, "__transaction_state"
    grow = Request("CreatePartitions", 1, timeoutMs=60_000, topics=[{"name": name, "count": 70, "assignments": None}])
    for request in (grow, Request("DeleteTopics", 3, timeoutMs=60_000, topicNames=[name])):
        assert request.errors(peer) == {protocol.POLICY_VIOLATION}


def test_one_request_cannot_store_a_transaction_anew_without_end(broker):
    clients.create_topic(broker, "t", 40)
    producer = Producer(broker, version=2)
    rows = [
        {"transactionalId": "shop", "producerId": producer.id, "topics": [{"name": "t", "partitions": [each]}]}
        for each in range(40)
    ]
    results = Request("AddPartitionsToTxn", 4, transactions=rows).call(producer.peer)["resultsByTransaction"]
    assert list(map(protocol.errors, results)) == [set()] * 32 + [{protocol.CONCURRENT}] * 8


def test_a_long_pattern_over_long_ids_is_refused(broker):
    peer, invalid_regular_expression = Producer(broker, name="a" * 30_000).peer, 128
    assert len(listed(broker)) == 1
    for pattern, errors in (("a+", set()), ("[bc]" + "b" * 20_000, {invalid_regular_expression})):
        assert Request("ListTransactions", 2, durationFilter=-1, transactionalIdPattern=pattern).errors(peer) == errors


def test_a_reader_is_told_of_an_open_transaction_and_the_log_of_who_aborts_it(broker):
    clients.create_topic(broker, "t")
    Producer(broker).write("a")
    read = cli.run(broker, "consume", "t", "--from", "beginning", "--until-end", "--isolation", "read_committed")
    assert "an open transaction holds t-0 back from offset 0 on" in read.stderr
    cli.run(broker, "txn", "abort", "shop")
    wait_until(lambda: "taken over its id id=shop client=till host=127.0.0.1 new_client=martlet" in broker.log_text())
