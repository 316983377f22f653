"""docs/use/COMMANDS.md: lists with figures, searches, `get`, `replay`, `topic trim`, `top` and `--json`."""

import os
import re
import signal
import termios

import pytest
from confluent_kafka import Producer

from testkit import brokers, registries
from testkit.cli import Commands, martlet
from testkit.pages import run_script, shell_blocks
from testkit.paths import BINARY
from testkit.reserved_ports import reserve_port
from testkit.selection import need
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
SETTINGS = {"group.initial.rebalance.delay.ms": 0, "log.retention.ms": -1}
NORMAL_SCREEN = "\x1b[?7h\x1b[?25h\x1b[?1049l"


def numbered(count):
    """Record N is in partition N % 3, and was written in second N of 2020."""
    return [
        {"key": f"k{n % 4}", "value": str(n), "partition": n % 3, "timestamp": 1577836800_000 + n * 1000}
        for n in range(count)
    ]


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    settings = SETTINGS | {"martlet.registry.listeners": f"127.0.0.1:{reserve_port()}"}
    with brokers.Martlet(tmp_path_factory.mktemp("martlet"), settings) as broker:
        yield Commands(broker)


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    need("KAFKA_HOME")
    with brokers.Kafka(tmp_path_factory.mktemp("kafka"), SETTINGS) as broker:
        yield Commands(broker)


@pytest.fixture(scope="module")
def earlier(tmp_path_factory):
    broker = brokers.Martlet(tmp_path_factory.mktemp("earlier"), SETTINGS)
    broker.binary = need("EARLIER_MARTLET")
    with broker:
        yield Commands(broker)


@pytest.fixture(scope="module", params=["own", pytest.param("kafka", marks=pytest.mark.nightly)])
def cli(request):
    return request.getfixturevalue(request.param)


def test_lists_have_records_sizes_and_lag(cli):
    topic = cli.topic(*numbered(10))
    cli.run(f"consume {topic} --group g{topic} --from beginning --count 3")
    assert re.search(rf"^{topic} +10 +\d+ B +3 +1$", cli.run("topic list --long").stdout, re.MULTILINE)
    assert re.search(r"^  0 .* 4 +\d+ B +0 +4$", cli.run(f"topic describe {topic}").stdout, re.MULTILINE)
    assert re.search(
        rf"^g{topic} +\d+ \(\+\d+ without a commit\) +Empty +{topic} ",
        cli.run("group list --long").stdout,
        re.MULTILINE,
    )
    cli.run(f"group reset-offsets g{topic} --topic {topic} --to-offset 1 --execute")
    (top,) = cli.objects("top --interval 1")
    for groups in top["groups"], cli.objects("group list"):
        assert [each["lag"] for each in groups if each["group"] == f"g{topic}"] == [7]
    assert [each["records"] for each in top["topics"] if each["topic"] == topic] == [10]


def test_the_newest_records_and_those_between_two_times(cli):
    topic = cli.topic(*numbered(30))
    assert cli.words(f"consume {topic} --last 4") == ["26", "27", "28", "29"]
    assert cli.words(f"consume {topic} --last 2 --key k0 --until 2020-01-01T00:00:20Z") == ["12", "16"]
    assert cli.words(f"consume {topic} --last 99") == [str(n) for n in range(30)]
    assert sorted(cli.words(f"consume {topic} --from 2020-01-01T00:00:03Z --until 2020-01-01T00:00:06Z")) == [
        "3",
        "4",
        "5",
    ]
    assert cli.words(f"consume {topic} --until-end --partition 0 --key k1 --count 2") == ["9", "21"]
    assert cli.words(f"consume {cli.topic()} --last 1") == []


def test_filters_over_several_topics(cli):
    first = cli.topic(
        {"key": "a", "value": {"user": {"id": 7}}}, {"key": "b", "value": {"user": {"id": 77}}}, prefix="many."
    )
    second = cli.topic({"key": "c", "value": "user", "headers": [{"key": "error", "value": "late"}]}, prefix="many.")
    for options, keys in {
        "many.*": "abc",
        f"{first} {second} {first} --grep user": "abc",
        f"{first} --where user.id=7": "a",
        "many.* --header error": "c",
        "many.* --header error=early": "",
        "many.* --grep 7 --key b": "b",
        "many.* --group many --from beginning --grep late": "c",
    }.items():
        assert sorted(each["key"] for each in cli.objects(f"consume {options} --until-end")) == list(keys), options
    # The value of c is no JSON, so the answer is incomplete.
    assert [each["key"] for each in cli.objects("consume many.* --where user.id=7 --until-end", status=1)] == ["a"]
    assert "none.*" in cli.run("consume none.*", status=1).stderr


def test_get_finds_the_latest_value_in_any_partition(cli):
    topic = cli.topic(*numbered(30))
    assert "no record" in cli.run(f"get {topic} ann", status=3).stderr
    for n in range(4):
        cli.write(topic, {"key": "ann", "value": f"v{n}", "partition": n % 3, "timestamp": 1000 + n})
        assert cli.words(f"get {topic} ann") == [f"v{n}"]
    cli.run(f"topic alter {topic} --partitions 7")
    assert cli.words(f"get {topic} ann") == ["v3"]
    # Compaction lets a tombstone delete only the values of its own partition.
    for partition, holder, value in (0, 2, "v2"), (2, 1, "v1"):
        cli.write(topic, {"key": "ann", "value": None, "partition": partition})
        kept = cli.run(f"get {topic} ann")
        assert kept.stdout == f"{value}\n" and f"{topic}-{holder} keeps this value" in kept.stderr
    cli.write(topic, {"key": "ann", "value": None, "partition": 1})
    deleted = cli.run(f"get {topic} ann", status=3)
    assert deleted.stdout == "" and "was deleted" in deleted.stderr
    assert cli.objects(f"get {topic} ann", status=3)[0]["value"] is None


def test_replay(cli):
    odd = {"keyBase64": "/w==", "value": None, "headers": [{"key": "error", "value": "late"}]}
    source, target = cli.topic(*numbered(12), odd), cli.topic()
    assert "would replay 3 of 13 records" in cli.run(f"replay {source} {target} --key k1").stdout
    cli.run(f"replay {source} {target} --header error=late --execute")
    (copy,) = cli.objects(f"consume {target} --until-end")
    assert odd.items() <= copy.items()
    assert (
        "do not match: 1"
        in cli.run(f"replay {source} {target} --record 0:1 --record 2:0 --record 2:99 --execute").stderr
    )
    cli.run(f"replay {source} {target} --partition 1 --from 1 --until 2020-01-01T00:00:10Z --execute")
    assert sorted(cli.words(f"consume {target} --until-end")) == ["2", "3", "4", "7"]
    assert cli.objects(f"replay {source} {source} --execute")[0]["records"] == 13
    cli.run(f"replay {source} misspelt --execute", status=1)
    cli.run(f"topic create small{target} --config max.message.bytes=10B")
    assert (
        "left to replay: --partition 0 --from 0" in cli.run(f"replay {source} small{target} --execute", status=1).stderr
    )


def test_a_failed_replay_says_exactly_what_is_left(cli):
    source, target = (
        cli.topic(*({"partition": 0, "key": "k", "value": value} for value in ("a", "b", str(7**2000), "c"))),
        cli.topic(),
    )
    cli.run(f"config set --topic {target} max.message.bytes=300")
    done = cli.run(f"replay {source} {target} --execute", status=1)
    assert "replayed 2 of" in done.stdout and "left to replay: --partition 0 --from 2" in done.stderr
    assert cli.words(f"consume {target} --until-end") == ["a", "b"]


def test_consume_get_and_replay_leave_out_aborted_records(own):
    topic = own.topic({"key": "ann", "value": "committed"})
    producer = Producer({"bootstrap.servers": own.broker.address, "transactional.id": topic})
    producer.list_topics(topic, 30)
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce(topic, "aborted", "ann")
    producer.flush(30)
    assert "an open transaction holds" in own.run(f"get {topic} ann").stderr
    for options in "", f"--group {topic} --from beginning":
        held = own.run(f"consume {topic} --until-end {options}")
        assert held.stdout == "committed\n" and "an open transaction holds" in held.stderr
    producer.abort_transaction(30)
    assert own.words(f"consume {topic} --until-end") == ["committed"]
    assert len(own.words(f"consume {topic} --until-end --isolation read_uncommitted")) == 2
    assert own.words(f"get {topic} ann") == ["committed"]
    assert own.objects(f"replay {topic} {topic}")[0]["records"] == 1
    assert own.objects(f"replay {topic} {topic} --isolation read_uncommitted")[0]["records"] == 2


def test_new_records_without_timestamps_are_neither_trimmed_nor_skipped(own):
    topic = own.topic({"value": "new", "partition": 0, "timestamp": -1})
    assert "deleted 0 records" in own.run(f"topic trim {topic} --before 7d").stdout
    moves = own.objects(f"group reset-offsets g{topic} --topic {topic} --by-duration 7d")
    assert {move["to"] for move in moves} == {0}
    assert "deleted up to 1 record " in own.run(f"topic trim {topic} --before 2200-01-01T00:00:00Z").stdout


def test_a_trim_by_time_keeps_a_new_record_behind_an_old_one(cli):
    topic = cli.topic(*[{"value": str(time), "partition": 0, "timestamp": time} for time in (5, -1)])
    done = martlet("topic", "trim", topic, "--before", "7d", broker=cli.broker)
    # Kafka does not tell the age of such a record, so the command refuses there.
    assert done.returncode == 0 or "has records without a timestamp" in done.stderr
    assert cli.words(f"consume {topic} --from -1 --until-end") == ["-1"]


@pytest.mark.nightly
@pytest.mark.parametrize("cli", ["kafka", "earlier"], indirect=True)
def test_a_trim_by_time_checks_all_records_if_the_broker_ignores_write_times(cli):
    topic = cli.topic(*[{"value": str(time), "partition": 0, "timestamp": time} for time in (5, -1, 6)])
    producer = Producer({"bootstrap.servers": cli.broker.address, "transactional.id": topic})
    producer.list_topics(topic, 30)
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.produce(topic, "before a marker", partition=0)
    producer.commit_transaction(30)
    wait_until(lambda: "would delete up to 5 records" in cli.run(f"topic trim {topic} --all --dry-run").stdout)

    # The first range ends with an old record, and the second one with the transaction's marker.
    future = "2200-01-01T00:00:00Z"
    for time in ("7d", future):
        refusal = cli.run(f"topic trim {topic} --before {time}", status=1).stderr
        assert "has records without a timestamp" in refusal and "--before-offset" in refusal
    assert "deleted up to 2 records" in cli.run(f"topic trim {topic} --before-offset 2 --partition 0").stdout
    assert "deleted up to 3 records" in cli.run(f"topic trim {topic} --before {future}").stdout


def test_trim(cli):
    topic = cli.topic(*numbered(10))
    assert "ends at offset 3" in cli.run(f"topic trim {topic} --before-offset 4", status=1).stderr
    assert "would delete up to 10 records" in cli.run(f"topic trim {topic} --all --dry-run").stdout
    with cli.terminal(f"topic trim {topic} --all") as command:
        command.read_until("[y/N]")
        os.write(command.master, b"\n")
        assert command.process.wait(30) == 1
    assert cli.objects(f"topic trim {topic} --before-offset 3 --partition 0") == [
        {"topic": topic, "partition": 0, "from": 0, "to": 3}
    ]
    cli.run(f"topic trim {topic} --before 2020-01-01T00:00:05Z")
    assert cli.words(f"consume {topic} --last 10") == ["5", "7", "8", "9"]
    assert "deleted up to 4 records" in cli.run(f"topic trim {topic} --all").stdout


def test_filters_decode_and_plain_output_suggests_it(own):
    topic = own.topic()
    for part, schema in ("value", registries.avro(n="int")), ("key", registries.avro("Key", id="int")):
        assert (
            own.objects(f"schema register {topic}-{part} - --type avro", input=schema["schema"])[0]["result"]
            == "registered"
        )
    own.run(
        f"produce {topic} --schema {topic}-value --key-schema {topic}-key -K |",
        input='{"id":1}|{"n":1}\n{"id":2}|{"n":2}\n',
    )
    assert own.run(f"consume {topic} --until-end").stderr.count("--decode") == 1
    decoded = own.run(f"consume {topic} --until-end --where n=2 --decode")
    assert (decoded.stdout, decoded.stderr) == ('{"n":2}\n', "")
    assert own.words(f'get {topic} {{"id":1}} --decode') == ['{"n":1}']
    assert own.objects(f"replay {topic} {topic} --where n=2")[0]["records"] == 1


def test_an_address_may_name_a_protocol_that_the_settings_have(own):
    address = own.broker.address
    assert martlet("topic", "list", "-b", f"PLAINTEXT://{address}").returncode == 0
    for line in "topic list -b", "doctor -b", "mirror create t --from", "import --from":
        refused = martlet(*line.split(), f"SSL://{address}")
        assert refused.returncode == 2 and "security.protocol=SSL" in refused.stderr, line


def test_changes_as_json_and_with_units(own):
    for line, expected in {
        "topic create units -c retention.ms=7d": {"result": "created", "topic": "units"},
        "config get --topic units": {"value": "604800000"},
        "topic alter units -c retention.bytes=10GiB": {"result": "set", "value": str(10 << 30)},
        "config unset --topic units retention.ms": {"result": "unset", "topic": "units", "name": "retention.ms"},
        "quota set --client-id units producer_byte_rate=2MB": {"value": 2_000_000},
        "schema compatibility": {"compatibility": "BACKWARD"},
        "cluster balance": {"result": "unchanged"},
        "topic delete units": {"result": "deleted"},
    }.items():
        assert expected.items() <= own.objects(line)[-1].items(), line


def test_every_command_has_json():
    script = martlet("completion", "fish").stdout

    def having(text):
        return set(re.findall(rf"is_at martlet ([a-z -]+)' {text} ", script))

    assert having("-s h") - having("-a help") - having("-l json") == {"server", "completion", "manual"}


def test_clients(own):
    topic = own.topic({"value": "arrived"})
    with own.terminal(f"consume {topic} --from beginning") as reader:
        reader.read_until("arrived")
        assert [each["reads"] for each in own.objects(f"cluster clients --topic {topic}")] == [[topic]]


@pytest.mark.nightly
def test_top_computes_rates_from_the_offsets_of_kafka(kafka):
    assert "do not report their clients" in kafka.run("cluster clients", status=1).stderr
    topic = kafka.topic()
    with kafka.terminal("top --interval 1") as top:
        top.read_until("q quit")
        kafka.write(topic, *numbered(300))
        top.read_until("  300\r\n")
        assert re.search(rf"{topic} +[1-9]", top.seen)


def test_a_table_fits_the_terminal(own):
    topic = own.topic(prefix="long" * 30)
    with own.terminal("topic list", columns=50) as command:
        lines = command.read_until("see all)").splitlines()
    assert max(map(len, lines)) <= 50 and any("…" in line and topic[-8:] in line for line in lines)
    assert topic in own.words("topic list --long")


@pytest.mark.parametrize("ending", [None, signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT, signal.SIGTSTP])
def test_top_restores_the_terminal(own, ending):
    with own.terminal("top") as top:
        top.read_until("q quit")
        assert not termios.tcgetattr(top.master)[3] & termios.ECHO
        if ending:
            top.process.send_signal(ending)
        else:
            os.write(top.master, b"q")
        assert top.read_until(NORMAL_SCREEN).endswith(NORMAL_SCREEN)
        os.waitid(os.P_PID, top.process.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
        assert termios.tcgetattr(top.master)[3] & termios.ECHO


def test_the_page_works_when_pasted(own):
    blocks = shell_blocks("docs/use/COMMANDS.md")
    script = f'martlet() {{ "{BINARY}" "$@" -b {own.broker.address}; }}\n' + "".join(blocks)
    run_script(script, timeout=120)
    assert own.run("get shop.orders eve").stdout == '{"item": "oat"}\n'
