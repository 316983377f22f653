"""What `martlet produce` does when records cannot be written: it stops at the first, and says which line that is."""

import signal
import subprocess

import pytest

from testkit.cli import martlet
from testkit.paths import BINARY
from testkit.queues import metrics
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet


def consumed(broker, topic, *options):
    done = martlet("consume", topic, "--from", "beginning", "--until-end", *options, broker=broker)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


def start(broker, topic, *options):
    """The command with an input that stays open, and its topic."""
    assert martlet("topic", "create", topic, "--if-not-exists", broker=broker).returncode == 0
    return subprocess.Popen(
        [BINARY, "produce", topic, "--bootstrap", broker.address, *options],
        text=True,
        stdin=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )


def feed(command, lines):
    command.stdin.write("".join(f"{line}\n" for line in lines))
    command.stdin.flush()


def wait_for(broker, topic, lines):
    """Follows the topic until it has these lines."""
    done = martlet("consume", topic, "--from", "beginning", "--count", str(len(lines)), broker=broker)
    assert done.stdout.splitlines() == lines


def wait_for_first_response(broker):
    """Waits until the broker has sent a successful response to a Produce. A reader may get the records before that."""
    success = 'kafka_network_requestmetrics_errors_total{request="Produce",error="NONE"}'
    wait_until(lambda: success in metrics(broker), what="the response to a Produce")
    # A shard counts a response in the tick at whose end it sends it. Each shard reports again only in a later tick.
    metrics(broker)


@pytest.mark.parametrize(
    "options", [[], ["--codec", "gzip"], ["--no-idempotent"], ["--batch-size", "500"]], ids=" ".join
)
def test_a_record_that_is_refused_ends_the_output(broker, options):
    topic = "refused" + "".join(options).replace("-", "")
    assert martlet("topic", "create", topic, "-c", "max.message.bytes=5000", broker=broker).returncode == 0
    # Random digits: no codec makes them small enough.
    large = "".join(str(number * 7919 % 100_003) for number in range(4000))
    lines = [f"line {number}" for number in range(1, 3001)]
    lines[999] = large
    done = martlet("produce", topic, *options, broker=broker, input="\n".join(lines))
    assert done.returncode == 1
    error, advice, summary, conclusion = done.stderr.splitlines()
    assert error.startswith(f"error: line 1000: writing to {topic}-0: ") and "MESSAGE_TOO_LARGE" in error
    assert "max.message.bytes" in advice
    assert summary == f"999 records written to {topic} (partition 0: 0–998)"
    assert conclusion == "line 1000 is the first that was not written, and no later line was"
    assert consumed(broker, topic) == lines[:999]


def test_all_lines_before_the_first_lost_one_are_written_to_every_partition(broker):
    create = ["topic", "create", "keyed", "-p", "5", "-c", "max.message.bytes=5000"]
    assert martlet(*create, broker=broker).returncode == 0
    lines = [f"{number % 97}:{number}" for number in range(1, 20_001)]
    lines[7999] = "k:" + "x" * 6000
    done = martlet("produce", "keyed", "-K", ":", "--batch-size", "2000", broker=broker, input="\n".join(lines))
    assert done.returncode == 1
    assert "\nline 8000 is the first that was not written" in done.stderr
    found = {int(value) for value in consumed(broker, "keyed")}
    assert set(range(1, 8000)) <= found
    behind = found - set(range(1, 8000))
    assert (f"; {len(behind)} line" in done.stderr) == bool(behind)


def test_a_topic_that_is_deleted_meanwhile_is_a_loss(make_broker):
    broker = make_broker(settings={"auto.create.topics.enable": "false"}).start()
    with start(broker, "gone", "--delivery-timeout", "3", "--timeout", "3") as command:
        feed(command, ["1", "2"])
        wait_for(broker, "gone", ["1", "2"])
        assert martlet("topic", "delete", "gone", broker=broker).returncode == 0
        feed(command, ["3", "4"])
        assert command.wait(60) == 1
        text = command.stderr.read()
    assert "error: line 3: " in text and "UNKNOWN_TOPIC" in text
    assert "\nline 3 is the first that was not written, and no later line was\n" in text


def test_a_broker_that_does_not_come_back_leaves_lines_in_doubt(make_broker):
    broker = make_broker(settings={"martlet.shards": 1}).start()
    with start(broker, "left", "--delivery-timeout", "3") as command:
        feed(command, ["1", "2"])
        wait_for(broker, "left", ["1", "2"])
        # A reader may get the records before their writer gets its response. A later request to the only shard cannot.
        assert consumed(broker, "left") == ["1", "2"]
        broker.kill()
        feed(command, ["3", "4"])
        assert command.wait(60) == 1
        text = command.stderr.read()
    # Nothing was sent after the second line: no connection took the third.
    assert "error: line 3: not delivered to left-0 within 3 s" in text
    assert "\n2 records written to left (partition 0: 0–1)\n" in text
    assert "\nline 3 is the first that was not written, and no later line was\n" in text


def test_lines_without_a_response_may_be_written(make_broker):
    broker = make_broker(settings={"martlet.http.listeners": "127.0.0.1:0"}).start()
    with start(broker, "frozen", "--delivery-timeout", "3") as command:
        feed(command, ["1"])
        wait_for(broker, "frozen", ["1"])
        wait_for_first_response(broker)
        broker.suspend()
        feed(command, ["2"])
        try:
            assert command.wait(60) == 1
            text = command.stderr.read()
        finally:
            broker.process.send_signal(signal.SIGCONT)
    assert "\nline 2 may or may not be written: no broker confirmed it\n" in text


def test_an_interrupt_says_up_to_where_the_input_was_read(broker, make_broker):
    with start(broker, "stopped") as command:
        feed(command, ["1", "2", "3"])
        wait_for(broker, "stopped", ["1", "2", "3"])
        command.send_signal(signal.SIGINT)
        assert command.wait(60) == 130
        assert command.stderr.read().endswith(
            "\n3 records written to stopped (partition 0: 0–2); line 3 was the last one read\n"
        )
    away = make_broker("away").start()
    with start(away, "stopped") as command:
        feed(command, ["1"])
        wait_for(away, "stopped", ["1"])
        away.kill()
        feed(command, ["2", "3"])
        assert command.stderr.readline().startswith("connection lost")
        for _ in range(2):
            command.send_signal(signal.SIGINT)
            while "Ctrl-C again" not in command.stderr.readline() and command.poll() is None:
                pass
        assert command.wait(60) == 130
