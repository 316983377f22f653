"""The commands as people meet them: on a terminal, with an output that fails, while the broker is away."""

import os
import re
import shutil
import subprocess
import time

import pytest

from testkit import brokers, secured
from testkit.cli import Terminal, martlet
from testkit.paths import BINARY, ROOT
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet


def produce(broker, topic, text):
    done = martlet("produce", topic, broker=broker, input=text)
    assert done.returncode == 0, done.stderr


@pytest.fixture
def unused():
    return f"127.0.0.1:{reserve_port()}"


def test_records_on_a_terminal_are_not_mixed_with_progress(broker, tmp_path):
    produce(broker, "shown", "one\n")
    command = ["consume", "shown", "--from", "beginning", "--bootstrap", broker.address]
    with Terminal(*command) as watched, open(tmp_path / "records", "wb") as file:
        with Terminal(*command, output=file) as elsewhere:
            watched.read_until("one\r\n")
            wait_until(lambda: (tmp_path / "records").read_bytes() == b"one\n")
            # What takes longer than a second shows how far it is, where records do not stand in its way.
            time.sleep(1.1)
            produce(broker, "shown", "two\n")
            assert watched.read_until("two\r\n") == "one\r\ntwo\r\n"
            elsewhere.read_until("2 records read")


@pytest.mark.parametrize(
    "command",
    [
        ["topic", "list"],
        ["topic", "describe", "full"],
        ["consume", "full", "--from", "beginning", "--until-end"],
        ["topic", "create", "other"],
    ],
)
def test_an_output_that_cannot_be_written_is_a_failure(broker, command):
    produce(broker, "full", "one\n")
    with open("/dev/full", "w") as full:
        done = martlet(*command, broker=broker, stdout=full)
    assert done.returncode == 1
    assert done.stderr == "error: writing the output: No space left on device\n"


def test_a_reader_that_goes_away_is_none(broker):
    produce(broker, "piped", "".join(f"{number}\n" for number in range(50_000)))
    script = f"{BINARY} consume piped --from beginning --bootstrap {broker.address} | head -1; echo ${{PIPESTATUS[0]}}"
    done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, timeout=60)
    assert (done.stdout, done.stderr) == ("0\n0\n", "")


def test_waiting_for_a_broker_is_said_on_a_terminal(unused):
    with Terminal("topic", "list", "--bootstrap", unused, "--timeout", "3") as command:
        command.read_until(f"{unused}: cannot connect: Connection refused; trying for 3 s\r\n")
        command.read_until("error")
        assert command.process.wait(30) == 1


def test_a_topic_is_deleted_on_a_terminal_only_after_a_yes(broker):
    for response, options, status, left in (b"\n", [], 1, "kept\n"), (b"y\n", [], 0, ""), (None, ["--yes"], 0, ""):
        martlet("topic", "create", "kept", broker=broker)
        with Terminal("topic", "delete", "kept", "--bootstrap", broker.address, *options, reads=True) as command:
            if response:
                command.read_until(
                    f"Delete the topic kept with all records, at {broker.address}? This cannot be undone. [y/N] "
                )
                os.write(command.master, response)
            assert command.process.wait(30) == status
        assert martlet("topic", "list", broker=broker).stdout == left


@pytest.mark.parametrize(
    "command",
    ["group delete g", "group delete-offsets g --topic t", "schema delete s --permanent", "mirror recopy m t"],
)
def test_other_commands_that_delete_for_good_ask_too(unused, command):
    with Terminal(*command.split(), "--bootstrap", unused, reads=True) as asking:
        asking.read_until("[y/N] ")
        os.write(asking.master, b"n\n")
        asking.read_until("nothing is deleted")
        assert asking.process.wait(30) == 1


def test_produce_says_that_it_has_created_a_topic(broker):
    first, second = (martlet("produce", "ordres", broker=broker, input="a\n").stderr for _ in range(2))
    assert first.startswith("note: created the topic ordres, which did not exist\n") and "note" not in second


@pytest.mark.parametrize("command", ["produce t", "group list"])
def test_a_wrong_advertised_address_is_named(make_broker, unused, command):
    broker = make_broker()
    broker.port = port = reserve_port()
    broker.settings["advertised.listeners"] = f"PLAINTEXT://{unused}"
    broker.start().port = port
    done = martlet(
        *command.split(),
        "--timeout",
        "2",
        "--delivery-timeout=2" if "produce" in command else "--json",
        broker=broker,
        input="a\n",
    )
    assert done.returncode == 1 and "no such topic" not in done.stderr
    assert (
        f"The cluster at {broker.address} tells clients to connect to {unused}, where no broker responds" in done.stderr
    )


def test_a_rule_for_a_user_who_does_not_exist_gets_a_note(make_broker):
    broker = make_broker(settings=secured.AUTHORIZER | {"super.users": "User:ANONYMOUS"}).start()
    assert martlet("user", "create", "alice", broker=broker, input="secret\n").returncode == 0
    for command in "acl grant {} writer t", "acl deny {} reader t", "quota set --user {} producer_byte_rate=1000":
        known, misspelt = (martlet(*command.format(name).split(), broker=broker) for name in ("alice", "alcie"))
        assert (known.returncode, known.stderr, misspelt.returncode) == (0, "", 0)
        assert misspelt.stderr.startswith("note: there is no user alcie ")


def test_each_outage_is_said_once(make_broker):
    broker = make_broker(host="localhost").start()
    produce(broker, "away", "0\n")
    with subprocess.Popen(
        [BINARY, "consume", "away", "--from", "beginning", "--bootstrap", broker.address],
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as command:
        try:
            assert command.stdout.readline() == "0\n"
            for outage in "12":
                broker.restart_after_kill()
                produce(broker, "away", f"{outage}\n")
                assert command.stdout.readline() == f"{outage}\n"
        finally:
            command.kill()
        complaints = command.stderr.read().splitlines()
    assert len(complaints) == 4, complaints
    assert all(line.startswith("connection lost, trying again (localhost:") for line in complaints[::2])
    assert all(line.startswith("connected again (localhost:") for line in complaints[1::2])


@pytest.mark.nightly
def test_a_full_disk_is_said_while_it_is_tried_again(make_broker, small_disk):
    disk = small_disk(24)
    broker = make_broker()
    broker.data = disk / "data"
    broker.start()
    ballast = disk / "ballast"
    produce(broker, "f", "first\n")
    fill(ballast)
    records = "".join(f"{number} {'x' * 100_000}\n" for number in range(5))
    command = [BINARY, "produce", "f", "--bootstrap", broker.address]
    done = subprocess.run(
        [*command, "--delivery-timeout", "7"], input=records, capture_output=True, text=True, timeout=60
    )
    warning, error, advice, summary, conclusion = done.stderr.splitlines()
    assert done.returncode == 1
    cause = "writing to f-0: the broker's disk is full, or its disk or bucket fails (KAFKA_STORAGE_ERROR)"
    assert (
        warning
        == f"warning: {cause}, trying again; records that are not written within 7 s are lost (--delivery-timeout)"
    )
    assert error == "error: line 1: not delivered to f-0 within 7 s, last because of KAFKA_STORAGE_ERROR"
    assert advice == "The broker's log has the reason; 'martlet doctor' on the broker's machine can find it, too."
    assert summary == "0 records written to f"
    assert conclusion == "line 1 is the first that was not written, and no later line was"
    with subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as waiting:
        waiting.stdin.write(records)
        waiting.stdin.close()
        assert waiting.stderr.readline().startswith(f"warning: {cause}, trying again; ")
        ballast.unlink()
        assert waiting.stderr.readline() == "f-0: writing continues\n"
        assert waiting.stderr.readline() == "5 records written to f (partition 0: 1–5)\n"
        assert waiting.wait(30) == 0


def fill(path):
    """Writes until the file system has no space at all."""
    with open(path, "wb", buffering=0) as file:
        try:
            while True:
                file.write(b"\0" * 4096)
        except OSError:
            pass


def test_records_above_a_megabyte_are_written_where_the_topic_takes_them(broker):
    assert martlet("topic", "create", "large", "-c", "max.message.bytes=4194304", broker=broker).returncode == 0
    record = "y" * 3_000_000 + "\n"
    refused = martlet("produce", "large", broker=broker, input=record)
    assert refused.returncode == 1 and "--max-request-size" in refused.stderr
    done = martlet("produce", "large", "--max-request-size", "3500000", broker=broker, input=record)
    assert (done.returncode, done.stderr) == (0, "1 record written to large (partition 0: 0)\n")
    read = martlet("consume", "large", "--from", "beginning", "--until-end", broker=broker)
    assert read.stdout == record
    too_large = martlet("produce", "large", "--max-request-size", "9000000", broker=broker, input="z" * 5_000_000)
    assert too_large.returncode == 1 and "max.message.bytes" in too_large.stderr


def test_damage_is_said_with_what_to_do(broker):
    produce(broker, "damaged", "one\n")
    produce(broker, "damaged", "two\n")
    assert broker.stop() == 0
    log = broker.data / "damaged-0" / "00000000000000000000.log"
    content = bytearray(log.read_bytes())
    content[content.index(b"one")] ^= 0x40
    log.write_bytes(content)
    broker.start()
    plain = martlet("consume", "damaged", "--from", "beginning", "--until-end", broker=broker)
    error, advice, tiered_advice = plain.stderr.splitlines()
    assert "martlet remote verify" in tiered_advice
    assert (plain.returncode, plain.stdout) == (1, "")
    assert error == "error: reading damaged-0 from offset 0: the data is damaged (CORRUPT_MESSAGE)"
    assert "martlet log verify" in advice and "--partition 0 --from OFFSET" in advice
    member = martlet("consume", "damaged", "--group", "g", "--from", "beginning", "--until-end", broker=broker)
    assert member.returncode == 1 and "martlet log verify" in member.stderr and "reset-offsets" in member.stderr
    verified = martlet("log", "verify", str(broker.data))
    assert verified.returncode == 1 and "damaged-0" in verified.stdout


def test_a_topic_that_is_not_there_is_said_in_the_same_words(broker):
    described = martlet("topic", "describe", "nosuch", broker=broker)
    deleted = martlet("topic", "delete", "nosuch", broker=broker)
    assert described.returncode == deleted.returncode == 1
    assert described.stderr.replace("describing", "deleting") == deleted.stderr


def test_an_offset_past_the_end_is_said(broker):
    produce(broker, "short", "one\ntwo\n")
    done = martlet("consume", "short", "--from", "999999999", "--until-end", broker=broker)
    assert (done.returncode, done.stdout) == (0, "")
    assert done.stderr == "offset 999999999 is beyond the end of short, which is 2\n"
    at_end = martlet("consume", "short", "--from", "2", "--until-end", broker=broker)
    assert (at_end.returncode, at_end.stderr) == (0, "")


def serve(*arguments, **options):
    return martlet("server", "--listen", "127.0.0.1:0", *arguments, **options)


def test_a_data_directory_that_cannot_be_used_is_explained(broker):
    missing = serve("--data", "/proc/nope")
    assert missing.returncode == 1
    assert missing.stderr.endswith("error: cannot create /proc/nope: No such file or directory\n")
    forbidden = serve("--data", "/sys/nope")
    assert forbidden.returncode == 1
    assert "error: cannot create /sys/nope: " in forbidden.stderr
    assert "(not writable by this user; choose another with --data, or run as its owner)" in forbidden.stderr
    taken = serve("--data", "./data", cwd=broker.directory)
    assert taken.returncode == 1
    assert f"{broker.data} is in use by another process" in taken.stderr


def test_a_port_that_is_taken_is_explained(broker, tmp_path):
    done = martlet("server", "--listen", broker.address, "--data", str(tmp_path / "second"))
    assert done.returncode == 1
    assert "Address already in use (choose another address with --listen" in done.stderr


def test_the_start_is_logged_with_version_addresses_and_directory(broker, make_broker):
    log = broker.log_text()
    assert re.search(r"starting.*version=.*martlet \d+\.\d+\.\d+", log)
    assert re.search(rf"started .*listeners=\S*{broker.address}", log)
    assert re.search(rf"started .*data=\S*{re.escape(str(broker.data))}", log)
    warning = "every client that can connect may do everything: see 'martlet secure'"
    assert warning not in log
    assert warning in make_broker("open", host="0.0.0.0").start().log_text()


@pytest.mark.skipif(not shutil.which("make"), reason="there is no make")
def test_make_run_says_what_to_try_once_it_is_ready(tmp_path):
    broker = subprocess.Popen(
        [
            "make",
            "-s",
            "-o",
            "build-development",
            "run",
            f"DEVELOPMENT_BINARY={BINARY}",
            "LISTEN=localhost:0",
            f"DATA={tmp_path}/data",
        ],
        cwd=ROOT,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
        env=brokers.broker_environment(),
    )
    try:
        lines = iter(broker.stdout.readline, "")
        assert "make run LISTEN=" in next(lines)
        address = re.fullmatch(r"martlet ready on (localhost:\d+)\n", next(lines))[1]
        hints = [line for line in lines_until(lines, "bootstrap.servers=") if "bin/martlet" in line]
        assert len(hints) == 3 and all(line.endswith(f" --bootstrap {address}\n") for line in hints)
    finally:
        os.killpg(broker.pid, 15)
        broker.wait(30)


def lines_until(lines, text):
    for line in lines:
        yield line
        if text in line:
            return


@pytest.mark.parametrize("target", ["reference", "conformance"])
def test_make_says_which_variable_is_missing(target):
    done = subprocess.run(["make", target, "KAFKA_HOME="], cwd=ROOT, capture_output=True, text=True, timeout=60)
    assert done.returncode == 2
    assert "KAFKA_HOME is not set" in done.stderr
