"""Examples/messaging: kills the sender at each step, and the other parts, and counts what arrives."""
import json
import os
import re
import shlex
import signal
from collections import Counter
from contextlib import contextmanager
from pathlib import Path

import pytest

from running import Running, eventually

MAIL = "ann@example.org"
# Where the sender dies; then the state in which the message ends, and how often it has arrived.
STEPS = {
    "before waiting": ("sent", 1),
    "after waiting": ("sent", 1),
    "before sending": ("sent", 1),
    "after sending": ("unsure", 0),
    "before sent": ("unsure", 1),
    "after sent": ("sent", 1),
}


class Messaging(Running):
    def __init__(self, directory):
        super().__init__("messaging", directory)

    def url(self, path="/warehouse"):
        return f"http://127.0.0.1:{self.variable('WEBHOOK_PORT')}{path}"

    def call(self, requests):
        lines = "\n".join(json.dumps({"key": key, "value": value}) for key, value in requests.items())
        self.shell(f"martlet produce notifications --json <<< {shlex.quote(lines)}")

    def records(self, topic):
        lines = self.shell(f"martlet consume {topic} --from beginning --until-end --json")
        return [json.loads(line) for line in lines.splitlines()]

    def history(self):
        return [(record["key"], json.loads(record["value"])["state"]) for record in self.records("notifications.notes")]

    def await_states(self, states):
        eventually(lambda: states.items() <= dict(self.history()).items(), states)

    def await_parked(self, state, keys):
        def listed():
            table = {record["key"]: record["value"] for record in self.records(f"notifications.{state}")}
            return {key for key, value in table.items() if value}

        eventually(lambda: listed() == set(keys), f"{state}: {keys}")

    def inbox(self):
        return (self.data / "inbox").read_text().splitlines()

    def arrivals(self):
        return Counter(re.search(r"[\w-]+", line)[0] for line in self.inbox())

    def drain(self, key):
        """Sends a message, which arrives after all that was due before it."""
        self.call({key: request()})
        self.await_states({key: "sent"})

    @contextmanager
    def stalled_handover(self, requests):
        """Inside, one of the messages has arrived, and the sender waits for the response."""
        (self.data / "stall").touch()
        self.call(requests)
        eventually(lambda: self.arrivals().keys() & requests, "a handover")
        yield
        (self.data / "stall").unlink()

    def run_sender_until(self, key, step):
        script = shlex.quote(str(Path(__file__).with_name("dying_sender.py")))
        assert self.shell(f"PYTHONPATH=. python {script} {key} {step} >&2 || echo $?") == f"{128 + signal.SIGKILL}\n"


def request(to=MAIL, **fields):
    return {"to": to, "template": "receipt", "data": {"order": 7}} | fields


@pytest.fixture
def example(tmp_path):
    with Messaging(tmp_path) as running:
        yield running


@pytest.mark.gate
def test_the_page(example):
    order, outage, redrive, kill, setting = example.page_commands()
    first, second = ([f"{template}-{number}" for template in ("pack", "receipt", "review")] for number in (1, 2))
    example.shell(order)
    example.shell(order)
    example.await_states(dict.fromkeys(first, "sent"))
    assert sorted(example.inbox()) == [
        "<receipt-1@shop.example> to ann@example.org: Thank you for order 1",
        "<review-1@shop.example> to ann@example.org: How was order 1?",
        "pack-1 to /warehouse: Pack order 1",
    ]

    example.shell(outage)
    example.await_parked("dead", second)
    history = example.history()
    assert [history.count((key, "sending")) for key in second] == [4, 4, 4]
    assert re.findall(r"dead +(.*)", example.shell(redrive)) == ["HTTP 503", "SMTP 451", "SMTP 451"]
    example.await_states(dict.fromkeys(second, "sent"))
    example.await_parked("dead", [])

    [shipped] = re.findall(r"(\S+) +unsure", example.shell(kill))
    example.await_states({shipped: "sent"})
    assert example.arrivals() == Counter(first + second + [shipped, shipped])
    assert example.inbox()[-1] == example.inbox()[-2] + " (duplicate)"
    assert re.search(r"flush.messages +1 +built in", example.shell(setting))


@pytest.mark.nightly
def test_the_sender_is_killed_at_each_step(example):
    # The example's own sender stands still while those that die take its place.
    example.drain("first")
    os.kill(example.pid("sender"), signal.SIGSTOP)
    states, arrivals = {}, Counter(["first"])
    for channel, to in {"mail": MAIL, "webhook": example.url()}.items():
        for step, outcome in STEPS.items():
            key = f"{channel}-{step.replace(' ', '-')}"
            example.call({key: request(to)})
            example.run_sender_until(key, step)
            states[key], arrivals[key] = outcome
    example.await_states(states)
    assert example.arrivals() == arrivals
    unsure = [key for key, state in states.items() if state == "unsure"]
    assert [record["key"] for record in example.records("notifications.unsure")] == unsure

    # A decision that is given twice, and read again after each kill, causes one attempt.
    example.shell("python admin.py resend mail-after-sending\n" * 2)
    for step in ("after waiting", "before sent", "after unsure"):
        example.run_sender_until("mail-after-sending", step)
    example.call({"wrong": request(example.url("/nowhere"))})
    example.run_sender_until("wrong", "after dead")
    example.kill("sender")
    example.await_parked("dead", ["wrong"])
    example.await_parked("unsure", unsure)

    for key in unsure:
        example.shell(f"python admin.py {'drop' if key.startswith('mail') else 'resend'} {key}")
    example.await_parked("unsure", [])
    example.drain("last")
    arrivals.update(["mail-after-sending", "webhook-after-sending", "webhook-before-sent", "last"])
    assert example.arrivals() == arrivals
    assert [line.split()[0] for line in example.inbox() if line.endswith("(duplicate)")] == ["webhook-before-sent"]


@pytest.mark.nightly
def test_the_other_parts_are_killed_and_nothing_holds_up_the_rest(tmp_path):
    wrong = {
        "no-json": "{", "no-object": "[]", "no-value": None, "no-template": request(template="none"),
        "no-delay": request(delay_seconds="soon"), "two-lines": request(f"{MAIL}\nBcc: eve@example.org"),
    }
    with Messaging(tmp_path) as example:
        wrong["not-found"] = request(example.url("/nowhere"))
        waiting = {"tomorrow": request(delay_seconds=86_400), "closed": request("http://127.0.0.1:1/")}
        example.call(waiting | wrong | {"urgent": request()})
        example.await_states({"urgent": "sent"} | dict.fromkeys(wrong, "dead"))

        batch = {f"batch-{number}": request(to) for number, to in enumerate([MAIL, example.url()] * 10)}
        with example.stalled_handover(batch):
            assert example.try_to_kill("broker")
        eventually(lambda: example.arrivals().keys() >= batch.keys(), "the batch")
        example.await_states(dict.fromkeys(batch, "sent"))

        with example.stalled_handover({"stopped": request()}):
            os.kill(example.pid("sender"), signal.SIGTERM)
        example.await_states({"stopped": "sent"})

        with example.stalled_handover({"unanswered": request()}):
            assert example.try_to_kill("receivers")
        example.await_parked("unsure", ["unanswered"])

    with Messaging(tmp_path) as example:
        example.call(batch)
        example.drain("last")
        example.await_parked("dead", [*wrong, "closed"])
        assert example.arrivals() == Counter(["urgent", *batch, "stopped", "unanswered", "last"])
        history = example.history()
        assert [history.count((key, "waiting")) for key in ("tomorrow", "not-found", "closed")] == [1, 1, 4]
        assert history.index(("urgent", "sent")) < history.index(("closed", "dead"))
