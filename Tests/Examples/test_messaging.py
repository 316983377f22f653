"""Examples/messaging: follows the page, kills each part, and counts what arrives."""

import json
import os
import re
import shlex
import signal
from collections import Counter
from contextlib import contextmanager

import pytest

from running import Running
from testkit.waiting import wait_until

MAIL = "ann@example.org"
SENDERS = ["sender-1", "sender-2", "sender-3"]


class Messaging(Running):
    def __init__(self, directory):
        super().__init__("messaging", directory)

    def url(self, path="/warehouse"):
        return f"http://127.0.0.1:{self.variable('WEBHOOK_PORT')}{path}"

    def call(self, requests, key=None):
        """Asks for the requests, which are given by their ids. Each has its own key, unless there is a `key`."""
        lines = "\n".join(
            json.dumps({"key": key or name, "value": value, "headers": {"id": name}})
            for name, value in requests.items()
        )
        self.shell(f"martlet produce notifications --json <<< {shlex.quote(lines)}")

    def dead(self):
        """The number of attempts of each dead letter."""
        letters = map(
            json.loads, self.shell("martlet consume dlq.notifications --from beginning --until-end --json").splitlines()
        )
        headers = ({header["key"]: header["value"] for header in letter["headers"]} for letter in letters)
        return {each["id"]: int(each["__dlq.errors.delivery.count"]) for each in headers}

    def await_empty_queue(self):
        wait_until(
            lambda: json.loads(self.shell("martlet group describe senders --json"))["lag"] == 0,
            seconds=120,
            what="an empty queue",
        )

    def inbox(self):
        return (self.data / "inbox").read_text().splitlines()

    def arrivals(self):
        return Counter(re.search(r"[\w-]+", line)[0] for line in self.inbox())

    @contextmanager
    def stalled_handover(self, requests):
        """Inside, one of the messages has arrived, and its sender waits for the response."""
        (self.data / "stall").touch()
        self.call(requests)
        wait_until(lambda: self.arrivals().keys() & requests, seconds=120, what="a handover")
        yield
        (self.data / "stall").unlink()


def request(to=MAIL, **fields):
    return {"to": to, "template": "receipt", "data": {"order": 7}} | fields


@pytest.fixture
def example(tmp_path):
    with Messaging(tmp_path) as running:
        yield running


@pytest.mark.gate
def test_the_page(example):
    order, outage, redrive, kill = example.page_commands()
    example.shell(order)
    wait_until(lambda: len(example.inbox()) == 3, seconds=120, what="the first order")
    assert sorted(example.inbox()) == [
        "<receipt-1@shop.example> to ann@example.org: Thank you for order 1",
        "<review-1@shop.example> to ann@example.org: How was order 1?",
        "pack-1 to /warehouse: Pack order 1",
    ]

    example.shell(outage)
    assert example.dead() == {"receipt-2": 4, "pack-2": 4}
    example.shell(redrive)
    example.await_empty_queue()

    stalled = re.search(r"stalled-\d+", example.shell(kill))[0]
    example.await_empty_queue()
    assert example.arrivals() == Counter(["receipt-1", "pack-1", "review-1", "receipt-2", "pack-2", stalled, stalled])


@pytest.mark.nightly
def test_wrong_requests_are_dead_without_retries(example):
    wrong = {
        "no-json": "{",
        "no-object": "[]",
        "no-value": None,
        "no-template": request(template="none"),
        "two-lines": request(f"{MAIL}\nBcc: eve@example.org"),
        "not-found": request(example.url("/nowhere")),
    }
    example.call(wrong | {"closed": request("http://127.0.0.1:1/"), "right": request()})
    wait_until(lambda: "closed" in example.dead(), seconds=120, what="the last attempt")
    example.await_empty_queue()
    assert example.dead() == dict.fromkeys(wrong, 1) | {"closed": 4}
    assert example.arrivals() == {"right": 1}


@pytest.mark.nightly
def test_a_recipient_gets_its_mails_in_order_over_an_outage(example):
    (example.data / "outage").touch()
    mails = {f"mail-{number}": request() for number in range(10)}
    example.call(mails, key=MAIL)
    # The group does not exist until a sender has started.
    wait_until(lambda: "retrying" in example.shell(f"martlet group describe senders | grep {MAIL} || true"), 120)
    (example.data / "outage").unlink()
    example.await_empty_queue()
    dead = example.dead()
    assert list(example.arrivals()) == [name for name in mails if name not in dead]


@pytest.mark.nightly
def test_kills_lose_nothing_and_repeat_nothing_that_was_accepted(example):
    with example.stalled_handover({"stopped": request()}):
        for sender in SENDERS:
            os.kill(example.pid(sender), signal.SIGTERM)
    example.await_empty_queue()
    assert example.arrivals() == {"stopped": 1}

    for parts in (SENDERS, ["broker"], ["receivers"]):
        before = example.arrivals()
        batch = {f"{parts[0]}-{number}": request(to) for number, to in enumerate([MAIL, example.url()] * 10)}
        with example.stalled_handover(batch):
            example.kill(*parts)
        example.await_empty_queue()
        # Receivers that are slow to start again can outlast the retries.
        dead = example.dead() if "receivers" in parts else {}
        assert (example.arrivals() - before).keys() | dead.keys() == batch.keys()
