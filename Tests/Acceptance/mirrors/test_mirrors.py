"""A mirror between two brokers: what it fetches, the switch, and a source that changes its past."""

import json
import shutil
import signal
import urllib.request

import pytest
from confluent_kafka import Producer

from testkit import clients, mirrors, raw, transactions
from testkit.cli import call, martlet, run
from testkit.mirrors import batches
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.raw import write
from testkit.reserved_ports import reserve_port
from testkit.transactional_clients import Confluent, begin_with
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet


@pytest.fixture
def source(make_broker):
    broker = make_broker("source", settings=mirrors.SETTINGS).start()
    clients.create_topic(broker, "t")
    return broker


@pytest.fixture
def target(make_broker):
    settings = {"martlet.shards": 2, "martlet.http.listeners": f"127.0.0.1:{reserve_port()}"}
    return make_broker("target", settings=mirrors.SETTINGS | settings).start()


def copy(source, target, *arguments):
    mirrors.create(source, target, "t*", *arguments)
    return mirrors.wait_for_end([source], target)


def state_is(state):
    return lambda row: row["state"] == state


def test_a_new_mirror_has_stored_the_offsets_when_its_command_returns(source, target):
    """The target has no topic for offsets yet, so the mirror's first round cannot store them."""
    mirrors.commit(source, "g", "t", 0)
    created = json.loads(mirrors.create(source, target, "t", "--json"))
    assert (created["problem"], created["groups"]) == (None, 1)
    assert list(mirrors.offsets(target, "g")) == [("t", 0)]


@pytest.mark.nightly
def test_a_problem_that_was_expected_to_pass_is_reported_if_it_lasts(source, make_broker):
    target = make_broker("target", settings=mirrors.SETTINGS | {"offsets.topic.replication.factor": 3}).start()
    mirrors.commit(source, "g", "t", 0)
    created = json.loads(mirrors.create(source, target, "t", "--json"))
    assert created["problem"] == "the topic for the offsets of groups is being created"


def test_topics_partitions_settings_and_batches_follow_the_source(source, target):
    clients.create_topic(source, "t.wide", 3, **{"retention.ms": "123456789", "flush.messages": "77"})
    clients.create_topic(source, "other")
    clients.create_topic(target, "taken")
    clients.create_topic(source, "taken")
    for partition, codec in enumerate(["gzip", "zstd", "none"]):
        clients.Confluent().produce(source, "t.wide", partition, codec, range(3000), clients.Progress())
    found = copy(source, target, "--set", "segment.ms=999999")
    assert found["remarks"] == ["topic taken is not mirrored: this cluster has a topic taken already"]
    settings = call(target, "config", "get", "--topic", "t.wide")
    assert "123456789" in settings and "999999" in settings and "77" not in settings.split()

    call(target, "mirror", "alter", "m", "--exclude", "t.wide")
    call(source, "topic", "alter", "t.wide", "--partitions", "4")
    call(source, "config", "unset", "--topic", "t.wide", "retention.ms")
    clients.create_topic(source, "two")
    write(source, "two", "late")
    write(source, "t.wide", "fourth", partition=3)
    wait_until(lambda: len(mirrors.status(target)["partitions"]) == 6, seconds=120)
    for row in mirrors.wait_for_end([source], target)["partitions"]:
        assert batches([target], row["topic"], row["partition"]) == batches([source], row["topic"], row["partition"])
    assert "123456789" not in call(target, "config", "get", "--topic", "t.wide")
    assert "other" not in call(target, "topic", "list")


def test_a_mirrored_topic_is_read_only_and_early_producers_lose_nothing(source, target):
    write(source, "t", "old")
    copy(source, target)
    assert raw.delete_records(target, "t", before=1) == 44
    assert "mirror promote m t" in run(target, "topic", "delete", "t").stderr
    assert "mirror promote m t" in run(target, "topic", "alter", "t", "--partitions", "2").stderr
    assert "still mirrored" in run(target, "mirror", "delete", "m").stderr

    values, errors = [f"new {number}" for number in range(2000)], []
    producer = Producer(
        transactions.QUICK_RETRIES
        | {
            "bootstrap.servers": target.address,
            "enable.idempotence": True,
            "batch.num.messages": 10,
            "client.id": "early",
        }
    )
    for value in values:
        producer.produce("t", value, on_delivery=lambda error, _: error and errors.append(error))
    wait_until(lambda: "a producer waits for a topic that is still mirrored" in target.log_text(), seconds=120)
    mirrors.promote(target)
    assert (producer.flush(60), errors) == (0, [])
    assert transactions.read(target, "t") == [["old", *values]]
    assert target.log_text().count("client=early") == 1
    assert call(target, "mirror", "delete", "m") == "deleted m\n"
    assert raw.delete_records(target, "t", before=1) == 0
    call(target, "topic", "alter", "t", "--partitions", "2")
    assert write(target, "t", "no copy", partition=1) == 0


def test_a_producer_that_gives_up_is_told_the_mirror(source, target):
    copy(source, target)
    refused = martlet("produce", "t", "--delivery-timeout", "2", broker=target, input="early\n", timeout=120)
    assert refused.returncode == 1 and "takes records after 'martlet mirror promote m'" in refused.stderr


def test_a_refused_batch_is_not_overtaken_at_the_switch(source, target):
    copy(source, target)
    assert raw.produce(target, "t", "first", producer=(7, 0, 0))["errorCode"] == raw.NOT_ENOUGH_REPLICAS
    mirrors.promote(target, "--now")
    assert raw.produce(target, "t", "second", producer=(7, 0, 1))["errorCode"] == raw.NOT_ENOUGH_REPLICAS
    write(target, "t", "first", producer=(7, 0, 0))
    write(target, "t", "second", producer=(7, 0, 1))
    assert transactions.read(target, "t") == [["first", "second"]]


@pytest.mark.nightly
@pytest.mark.parametrize("restart", [None, "kill", "stop", "kill and lose the snapshots"])
def test_the_producers_of_the_source_count_for_nothing(source, target, restart):
    write(source, "t", "copied", producer=(7, 0, 0))
    write(source, "t", "copied too", producer=(8, 5, 0))
    copy(source, target)
    target.stop()
    mirrors.promote(target.start())
    if restart:
        target.stop() if restart == "stop" else target.kill()
        for snapshot in target.data.glob("t-0/*.snapshot") if "lose" in restart else []:
            snapshot.unlink()
        target.start()
    assert write(target, "t", "the same sequence", producer=(7, 0, 0)) == 3
    assert write(target, "t", "a lower epoch", producer=(8, 0, 0)) == 4
    assert write(target.restart_after_kill(), "t", "the same sequence", producer=(7, 0, 0)) == 3, (
        "its own are recognised"
    )
    assert transactions.read(target, "t") == [["copied", "copied too", "the same sequence", "a lower epoch"]]


def test_promote_waits_for_an_open_transaction(source, target):
    writer = Confluent(source, "writer")
    begin_with(writer, "t", "aborted")
    writer.abort()
    begin_with(writer, "t", "committed")
    copy(source, target)
    assert transactions.read(target, "t") == [[]]
    with Program(BINARY, "mirror", "promote", "m", "--quiet", "0", "-b", target.address) as promotion:
        promotion.wait_for("waiting: t: a transaction is open at the source")
        writer.commit()
        promotion.wait_for(r"t-0 +4 +0")
    own = Confluent(target, "writer")
    begin_with(own, "t", "own")
    own.commit()
    assert transactions.read_settled(target, "t") == ["committed", "own"]


@pytest.mark.nightly
def test_without_the_source_open_transactions_are_aborted_and_what_is_missing_is_told(source, target):
    clients.create_topic(source, "two")
    writer = Confluent(source, "writer")
    begin_with(writer, "t", "half")
    writer.send("two", "other half")
    copy(source, target)
    # A marker in only one partition is what a mirrored topic has if the source is lost in the middle of a commit.
    state = transactions.described(source, "writer")
    transactions.call(
        source,
        "WriteTxnMarkers",
        1,
        markers=[
            {
                "producerId": state["producerId"],
                "producerEpoch": state["producerEpoch"],
                "transactionResult": True,
                "topics": [{"name": "two", "partitionIndexes": [0]}],
            }
        ],
    )
    mirrors.wait_for_end([source], target)
    source.kill()
    mirrors.wait_for(target, lambda row: row["state"] == "waiting" and row["behindMs"] > 2500)
    told = mirrors.promote(target, "--now")
    assert "has only a part of a transaction of producer 0: it has ended in two-0, and not in t-0" in told
    assert "was aborted in t-0 from offset 0" in told and "the source last responded" in told
    write(target, "t", "own")
    assert transactions.read(target, "t") == transactions.read(target.restart_after_kill(), "t") == [["own"]]


def test_offsets_of_groups_get_the_leader_epochs_of_the_target(source, target):
    write(source, "t", *"abc")
    copy(source, target)
    target.stop()
    target.start()
    epoch = mirrors.leader_epoch(target, "t")
    assert epoch > 0
    write(source, "t", *"def")
    mirrors.commit(source, "early", "t", 1, epoch=50)
    mirrors.commit(source, "late", "t", 4, epoch=50)
    mirrors.promote(target)
    assert mirrors.offsets(target, "early") == {("t", 0): (1, 0, "")}
    assert mirrors.offsets(target, "late") == {("t", 0): (4, epoch, "")}


@pytest.mark.nightly
def test_offsets_of_groups(source, target):
    write(source, "t", *"abcdef")
    mirrors.commit(source, "g", "t", 4, epoch=50, metadata="mine")
    mirrors.commit(source, "ahead", "t", 100)
    copy(source, target)

    def has(group, offset):
        return mirrors.offsets(target, group).get(("t", 0), [None])[0] == offset

    def move(offset):
        """Moves the group at the source, and waits for a round that has seen it."""
        mirrors.commit(source, "g", "t", offset)
        mirrors.commit(source, "witness", "t", offset)
        wait_until(lambda: has("witness", offset), seconds=120)

    wait_until(lambda: has("g", 4) and has("ahead", 6), seconds=120)
    assert mirrors.offsets(target, "g") == {("t", 0): (4, 0, "mine")}
    move(2)
    wait_until(lambda: has("g", 2), seconds=120)

    member = transactions.consumer(target, "g")
    member.subscribe(["t"])
    assert member.poll(60).offset() == 2
    move(3)
    wait_until(
        lambda: "the offsets of group g are not mirrored: it has members here" in mirrors.status(target)["remarks"],
        seconds=120,
    )
    assert has("g", 2)
    member.close()
    mirrors.commit(target, "g", "t", 5)
    move(1)
    mirrors.commit(source, "witness", "t", 6)
    mirrors.promote(target)
    assert has("witness", 6), "the promotion mirrors offsets once more"
    assert has("g", 5), "what was committed here is not moved back"


def test_a_new_mirror_takes_neither_an_existing_topic_nor_those_of_a_deleted_mirror(source, target):
    copy(source, target)
    mirrors.promote(target)
    call(target, "mirror", "delete", "m")
    refused = run(target, "mirror", "create", "t", "--name", "m", "--from", source.address, status=1)
    assert "has the topic t already" in refused.stderr
    assert call(target, "mirror", "list") == ""
    clients.create_topic(source, "u")
    mirrors.create(source, target, "u")
    assert "promoted 1 topic of" in call(target, "mirror", "promote", "m", "--quiet", "0")
    write(target, "t", "it still takes records")


@pytest.mark.parametrize("is_skipped", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_a_group_that_cannot_get_its_offsets_stops_the_promotion(source, target, is_skipped):
    write(source, "t", *"abc")
    mirrors.commit(source, "g", "t", 2)
    clients.create_topic(target, "other")
    write(target, "other", "x")
    mirrors.commit(target, "g", "other", 0)
    member = transactions.consumer(target, "g")
    member.subscribe(["other"])
    assert member.poll(60).offset() == 0
    copy(source, target)
    refused = run(target, "mirror", "promote", "m", "--quiet", "0", status=1)
    assert "group g cannot get its offsets in t: it has members here" in refused.stderr
    if is_skipped:
        mirrors.promote(target, "--skip-group", "g")
    member.close()
    mirrors.promote(target)
    assert (("t", 0) in mirrors.offsets(target, "g")) != is_skipped


def test_a_mirror_begins_at_the_start_of_the_source_and_goes_on_behind_a_gap(source, target):
    write(source, "t", *"abc")
    write(source, "t", *"def")
    assert raw.delete_records(source, "t", before=4) == 0
    writer = Confluent(source, "writer")
    begin_with(writer, "t", "its marker is lost")
    copy(source, target)
    wait_until(lambda: mirrors.start(target, "t") == 4, seconds=120)
    call(target, "mirror", "pause", "m")
    writer.commit()
    transactions.settled_ends([source], "t")
    write(source, "t", "lost", "too")
    assert raw.delete_records(source, "t", before=10) == 0
    call(target, "mirror", "resume", "m")
    mirrors.wait_for_end([source], target)
    assert "t-0: the source deleted offsets 7 to 9 before they were mirrored" in call(target, "mirror", "status")
    assert write(source, "t", "behind") == 10
    mirrors.wait_for_end([source], target.restart_after_kill())
    assert (
        call(target, "consume", "t", "--from", "beginning", "--until-end", "--isolation", "read_committed")
        == "e\nf\nbehind\n"
    )
    call(target, "mirror", "alter", "m", "--follow-deletions")
    wait_until(lambda: mirrors.start(target, "t") == 10, seconds=120)


@pytest.mark.nightly
def test_a_topic_that_is_made_anew_halts_until_it_is_mirrored_anew(source, target):
    write(source, "t", "first life")
    copy(source, target)
    call(source, "topic", "delete", "t")
    clients.create_topic(source, "t")
    write(source, "t", "second", "life")
    mirrors.wait_for(target, state_is("halted"))
    told = run(target.restart_after_kill(), "mirror", "status", status=1).stdout
    assert "t-0: the source's topic was deleted and made anew" in told and "martlet mirror recopy m t" in told
    metrics = urllib.request.urlopen(f"http://{target.settings['martlet.http.listeners']}/metrics").read().decode()
    assert 'martlet_mirror_partitions{mirror="m",state="halted"} 1' in metrics
    assert "made anew" in run(target, "mirror", "promote", "m").stderr
    assert transactions.read(target, "t") == [["first life"]]
    for _ in range(2):
        call(target, "mirror", "recopy", "m", "t")
    mirrors.wait_for_end([source], target)
    assert batches([target], "t") == batches([source], "t")


@pytest.mark.nightly
@pytest.mark.parametrize(
    "instead, reason", [([], "the source ends at offset 1"), (["x", "y"], "other records before offset 2")]
)
def test_records_that_the_source_takes_back_halt_the_partition(source, target, instead, reason):
    clients.create_topic(source, "two")
    write(source, "t", "kept")
    source.stop()
    shutil.copytree(source.data, source.directory / "backup")
    write(source.start(), "t", "taken back")
    copy(source, target)
    target.kill()
    source.kill()
    shutil.rmtree(source.data)
    (source.directory / "backup").rename(source.data)
    source.start()
    for value in instead:
        write(source, "t", value)
    write(source, "two", "goes on")
    halted, other = mirrors.wait_for(
        target.start(), lambda row: row["state"] == "halted" or row["verifiedOffset"] == 1
    )["partitions"]
    assert reason in halted["problem"] and other["state"] == "copying"
    mirrors.promote(target, "t", "--now")
    write(target, "t", "own")
    assert transactions.read(target, "t") == [["kept", "taken back", "own"]]
    assert raw.produce(target, "two", "early")["errorCode"] == raw.NOT_ENOUGH_REPLICAS


def test_a_transaction_whose_end_the_source_has_compacted_away_halts(make_broker, target):
    source = make_broker("source", settings=mirrors.SETTINGS | {"log.cleaner.backoff.ms": 20}).start()
    compacted = {
        "cleanup.policy": "compact",
        "segment.ms": "1",
        "delete.retention.ms": "0",
        "min.cleanable.dirty.ratio": "0",
    }
    clients.create_topic(source, "t", **compacted)
    writer = Confluent(source, "writer")

    def begin(value):
        writer.begin()
        writer.producer.produce("t", value, b"key")
        writer.producer.flush()

    begin("aborted")
    copy(source, target)
    call(target, "mirror", "pause", "m")
    writer.abort()
    while min(batches([source], "t")) <= 1:
        begin("committed")
        writer.commit()
    call(target, "mirror", "resume", "m")
    assert (
        "end of the transaction at offset 0" in mirrors.wait_for(target, state_is("halted"))["partitions"][0]["problem"]
    )
    assert transactions.read(target, "t") == [[]]


@pytest.mark.nightly
def test_so_does_one_that_a_slow_mirror_reaches_too_late(make_broker, target):
    source = make_broker("source", settings=mirrors.SETTINGS | {"log.cleaner.backoff.ms": 20}).start()
    compacted = {
        "cleanup.policy": "compact",
        "segment.ms": "1",
        "delete.retention.ms": "0",
        "min.cleanable.dirty.ratio": "0",
    }
    clients.create_topic(source, "t", **compacted)
    mirrors.create(source, target, "t", "--throttle", "10K")
    writer = Confluent(source, "writer")
    writer.begin()
    writer.producer.produce("t", bytes(150_000), b"aborted")
    writer.producer.flush()
    mirrors.wait_for_end([source], target)
    writer.abort()
    while min(batches([source], "t")) <= 1:
        writer.begin()
        writer.producer.produce("t", "committed", b"key")
        writer.commit()
    end = transactions.settled_ends([source], "t")[0]
    mirrors.wait_for(target, lambda row: row["state"] == "halted" or row["verifiedOffset"] == end)
    assert set(transactions.read(target, "t")[0]) <= {"committed"}


def test_mirrors_both_ways_make_no_loop(source, target):
    clients.create_topic(target, "t")
    mirrors.create(source, target, "*", "--prefix", "east-")
    mirrors.create(target, source, "*", "--prefix", "west-")
    for broker, came in [(source, "east-t"), (target, "west-t")]:
        wait_until(
            lambda: (
                mirrors.status(broker)["remarks"] == [f"topic {came} is not mirrored: it has come from this cluster"]
            ),
            seconds=120,
        )
    assert [row["topic"] for broker in (source, target) for row in mirrors.status(broker)["partitions"]] == [
        "west-t",
        "east-t",
    ]
    assert (
        "is this cluster itself"
        in run(target, "mirror", "create", "--from", target.address, "--prefix", "x", "t").stderr
    )


@pytest.mark.nightly
def test_a_full_disk_only_delays_the_copy(source, make_broker, small_disk):
    disk = small_disk(48)
    target = make_broker("target", settings=mirrors.SETTINGS | {"log.dirs": disk / "data"}).start()
    copy(source, target)
    with open(disk / "ballast", "wb") as ballast:
        ballast.write(bytes(shutil.disk_usage(disk).free - (3 << 20)))
    for number in range(40):
        write(source, "t", str(number) * 200_000)
    mirrors.wait_for(target, state_is("waiting"))
    (disk / "ballast").unlink()
    mirrors.wait_for_end([source], target)
    assert batches([target], "t") == batches([source], "t")


@pytest.mark.nightly
def test_a_throttled_mirror_falls_behind_until_the_limit_is_lifted(source, target):
    for _ in range(10):
        write(source, "t", "x" * 500_000)
    mirrors.create(source, target, "t", "--throttle", "1K")
    assert mirrors.wait_for(target, lambda row: row["verifiedOffset"] and row["behindMs"] > 3000)["lag"] == 9
    call(target, "mirror", "alter", "m", "--unset", "bytes.per.second")
    mirrors.wait_for_end([source], target)


@pytest.mark.nightly
@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGKILL])
def test_a_mirror_in_the_foreground_ends_with_its_command(source, target, ending):
    command = ["mirror", "run", "--name", "m", "--from", source.address, "t"]
    write(source, "t", "first")
    with Program(BINARY, *command, "-b", target.address) as running:
        running.wait_for("mirror m fetches 1 topic")
        mirrors.wait_for_end([source], target)
        running.process.send_signal(ending)
        mirrors.wait_for(target, state_is("paused"))
    write(source, "t", "second")
    assert "paused" in call(target, *command, "--until-end")
    assert transactions.read(target, "t") == [["first", "second"]]


@pytest.mark.nightly
def test_what_is_refused(source, target):
    def error(*arguments):
        done = run(target, "mirror", *arguments)
        assert done.returncode != 0
        return done.stderr

    assert "no mirror was created" in error("create", "--from", f"127.0.0.1:{reserve_port()}", "t")
    assert "is no pattern" in error("create", "--from", source.address, "a*b")
    assert "no setting retention" in error("create", "--from", source.address, "t", "--set", "retention=1")
    assert "no mirror named m" in error("status", "m")
    assert call(target, "mirror", "list") == ""
    copy(source, target)
    assert "exists already" in error("create", "--name", "m", "--from", source.address, "t")
    assert "no topic named u" in error("promote", "m", "u", "--now")
    assert "prefix" in error("alter", "m", "--prefix", "x")
    for key, value in [("ssl.keystore.location", "/nowhere"), ("sasl.oauthbearer.token.endpoint.url", "file:/nowhere")]:
        command = {"action": 2, "name": "m", "settings": [{"name": key, "valueBytes": value.encode()}]}
        assert transactions.call(target, "ManageMirrors", 0, **command)["errorCode"] == 40
