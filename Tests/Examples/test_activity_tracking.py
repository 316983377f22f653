"""Examples/activity-tracking: the commands of its page work, and each event counts once whatever is killed."""

import http.client
import json
import os
import re
import signal
import sqlite3
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, datetime, timedelta, timezone

import pytest
from confluent_kafka import Consumer, TopicPartition

from running import Running
from testkit.waiting import wait_until

pytestmark = pytest.mark.nightly
# The example runs in a time zone in which it is about noon, so that "today" does not end during a test.
HOURS_EAST = 12 - datetime.now(UTC).hour
NOW = datetime.now(timezone(timedelta(hours=HOURS_EAST)))
MIDNIGHT = int(NOW.replace(hour=0, minute=0, second=0).timestamp()) * 1000
MINUTE = 60_000


class Shop(Running):
    def request(self, part, path, body=None):
        """The status and the text of the response; None and "" if there is none."""
        port = json.loads((self.data / "ports.json").read_text())[f"{part.upper()}_PORT"]
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            try:
                connection.request(
                    "POST" if body else "GET", path, body and json.dumps(body), {"Content-Type": "application/json"}
                )
                response = connection.getresponse()
                return response.status, response.read().decode()
            except (OSError, http.client.HTTPException):
                return None, ""

    def track(self, event):
        """Sends an event until it is confirmed, as the pages do."""
        wait_until(
            lambda: self.request("shop", "/events", event)[0] == 204, seconds=120, what=f"the confirmation of {event}"
        )

    def report(self):
        today = json.loads(wait_until(lambda: self.request("report", "/today")[1], seconds=120, what="the report"))
        del today["latest"]
        return today | {"pages": dict(today["pages"]), "funnel": [count for _, count in today["funnel"]]}

    def events(self):
        """The first event of each id, read by Martlet's own decoder."""
        lines = self.shell("martlet consume activity --from beginning --until-end --decode --null null")
        return list({event["id"]: event for event in map(json.loads, reversed(lines.splitlines())) if event}.values())

    def settled_report(self):
        """Pauses the visitors, and waits until the report says exactly what the topic holds."""
        (self.data / "pause").touch()
        return wait_until(
            lambda: (report := self.report()) == expected_report(self.events()) and report,
            seconds=120,
            what="an exact report",
        )

    def offsets(self):
        """The report's committed offsets, and the ends of the partitions."""
        partitions = [TopicPartition("activity", number) for number in range(3)]
        with closing(Consumer({"bootstrap.servers": self.variable("BOOTSTRAP"), "group.id": "report"})) as consumer:
            committed = [partition.offset for partition in consumer.committed(partitions, 60)]
            return committed, [consumer.get_watermark_offsets(partition, 60)[1] for partition in partitions]


def expected_report(events):
    today = sorted((event for event in events if event["time"] >= MIDNIGHT), key=lambda event: event["time"])
    sessions, current = [], {}
    for event in today:
        visitor = event["visitor"]
        if visitor not in current or event["time"] - current[visitor][-1]["time"] > 30 * MINUTE:
            current[visitor] = []
            sessions.append(current[visitor])
        current[visitor].append(event)
    steps = [bool, lambda e: e["product"], lambda e: e["action"] in ("add", "buy"), lambda e: e["action"] == "buy"]
    return {
        "events": len(today),
        "visitors": len(current),
        "sessions": len(sessions),
        "pages": Counter(event["page"] for event in today if event["action"] == "view"),
        "funnel": [sum(any(map(step, session)) for session in sessions) for step in steps],
    }


def view(page, number):
    return {"id": f"{page}-{number}", "visitor": f"guest-{page}", "action": "view", "page": page, "product": None}


def new_shop(directory):
    return Shop("activity-tracking", directory, TZ=f"NOON{-HOURS_EAST:+}")


@pytest.fixture
def shop(tmp_path):
    """The example with its history, and without live visitors."""
    example = new_shop(tmp_path)
    example.data.mkdir()
    (example.data / "pause").touch()
    with example:
        wait_until(lambda: "history are in the topic" in example.output(), seconds=120, what="the history")
        yield example


def test_the_page(shop):
    look, train, kill, refuse = shop.page_commands()
    assert [json.loads(line)["visitor"][:9] for line in shop.shell(look).splitlines()] == ["simulated"] * 6
    for path in ("/", "/products/tent", "/cart", "/thanks"):
        assert "/static/track.js" in shop.request("shop", path)[1]
    assert "Funnel" in shop.request("report", "/")[1]

    before, events = shop.settled_report(), shop.events()
    assert min(event["time"] for event in events) < MIDNIGHT - 2 * 24 * 60 * MINUTE
    offsets = wait_until(
        lambda: (pair := shop.offsets())[0] == pair[1] and pair, seconds=120, what="the report's commit"
    )
    assert "Nothing is known yet" in shop.request("shop", "/products/tent")[1]
    campers = {event["visitor"] for event in events if event["page"] == "/products/tent"}
    assert f"tent: {len(campers)} visitors" in shop.shell(train)
    shop.shell("timeout --signal KILL 0.7 python train.py || [ $? = 137 ]")
    tent = shop.request("shop", "/products/tent")[1]
    assert set(re.findall(r'href="/products/(\w+)', tent)) == {"lantern", "compass"}

    refusals = shop.shell(f"exec 2>&1\n{refuse}")
    assert refusals.splitlines().count("refused") == refusals.count("INVALID_RECORD") == 2
    for malformed in (view("/", 0) | {"action": "dance"}, {"page": "/"}, ["view"]):
        assert shop.request("shop", "/events", malformed)[0] == 400
    assert (shop.report(), shop.offsets()) == (before, offsets)

    # Out of order: one event of yesterday, two of one session, and one that begins the next.
    times = [60 * MINUTE + 1, 0, -1, 30 * MINUTE]
    lines = "\n".join(json.dumps(view("/night", at) | {"time": MIDNIGHT + at}) for at in times)
    shop.shell("echo none | martlet produce activity --null none --key owl")
    shop.shell(f"echo '{lines}' | martlet produce activity --schema activity-value --key owl")
    after = shop.settled_report()
    assert (after["pages"]["/night"], after["sessions"]) == (3, before["sessions"] + 2)

    shop.shell(kill)
    wait_until(lambda: shop.report()["events"] > after["events"], seconds=120, what="live visitors in the report")
    shop.settled_report()


def click_until(shop, done):
    """Sends each event twice, as a page does that missed the response. Returns the number of events."""
    count = 0
    while not done.wait(0.02):
        shop.track(view("/sale", count))
        shop.track(view("/sale", count))
        count += 1
    return count


def test_each_event_counts_once_whatever_is_killed(tmp_path):
    with new_shop(tmp_path) as shop, ThreadPoolExecutor() as pool:

        def await_progress():
            goal = shop.report()["pages"].get("/sale", 0) + 10
            wait_until(
                lambda: shop.report()["pages"].get("/sale", 0) >= goal, seconds=120, what="more clicks in the report"
            )

        done = threading.Event()
        clicks = pool.submit(click_until, shop, done)
        try:
            await_progress()
            for parts in (["shop", "visitors"], ["broker"]):
                shop.kill(*parts)
                await_progress()
            # The report dies with events that it has read and could not store, after time enough to commit offsets.
            with closing(sqlite3.connect(shop.data / "report.sqlite", timeout=60)) as database:
                database.execute("BEGIN IMMEDIATE")
                time.sleep(1.5)
                shop.kill("report")
            await_progress()
            # The shop dies with an event that the broker never stores.
            os.kill(shop.pid("broker"), signal.SIGSTOP)
            time.sleep(0.3)
            shop.kill("shop", "broker")
        finally:
            done.set()
        count = clicks.result()
        assert shop.settled_report()["pages"]["/sale"] == count

    with new_shop(tmp_path) as shop:
        shop.track(view("/sale", 0))
        shop.track(view("/sale", count))
        assert shop.settled_report()["pages"]["/sale"] == count + 1
