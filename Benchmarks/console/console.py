#!/usr/bin/env python3
"""What the console and the HTTP API cost, on one broker with default settings.

    Benchmarks/console.py lists        4,000 topics, 40,000 partitions, 10,000 groups: each list, each page, ten tabs
    Benchmarks/console.py search       5 million JSON records: beside kcat | grep, and a producer's p99 meanwhile
    Benchmarks/console.py filters      the same with comparisons and regular expressions: beside a field, and kcat | jq
    Benchmarks/console.py newest       the newest 100 matches of 20 million records, beside a whole search
    Benchmarks/console.py lag_history  the memory and processor time for 24 hours of 10,000 groups
    Benchmarks/console.py produce      100 records with keys in each request, beside Kafka's protocol
    Benchmarks/console.py idle         start and memory, with and without a console that nobody uses

Needs cc, kcat and jq; for the pages Playwright and Chromium, which `make nightly PARTS=console` installs.
"""

import argparse
import concurrent.futures
import http.client
import json
import pathlib
import random
import shutil
import statistics
import subprocess
import tempfile
import threading
import time

import producing
import run
from lag_history import lag_history
from scale import HERE, Broker
from testkit.paths import RELEASE_BINARY
from testkit.record_batches import build_batch


class Api:
    def __init__(self, broker):
        self.connection = http.client.HTTPConnection(broker.http.removeprefix("http://"), timeout=120)

    def __call__(self, path, **members):
        body = json.dumps(members) if members else None
        self.connection.request("POST" if body else "GET", "/api/v1" + path, body, {"Content-Type": "application/json"})
        response = self.connection.getresponse()
        text = response.read()
        if response.status >= 300:
            raise RuntimeError(f"{path}: {text}")
        return json.loads(text)

    def search(self, topic, **conditions):
        found, cursor = [], None
        while True:
            step = self(f"/topics/{topic}/search", cursor=cursor, **conditions)
            found += [record["key"] for record in step["records"]]
            if not (cursor := step["cursor"]):
                return found


def timed(action):
    began = time.monotonic()
    action()
    return time.monotonic() - began


def show(name, values, unit, digits=2):
    print(
        f"{name:44} {statistics.median(values):10,.{digits}f} {unit} "
        f"({min(values):,.{digits}f}–{max(values):,.{digits}f})",
        flush=True,
    )


def order(number, state="paid"):
    return (
        f'{{"id":{number},"customer":"customer-{number % 9973}","state":"{state}","total":{number % 500}.5,'
        f'"items":[{{"sku":"sku-{number % 101}","count":2}}],'
        f'"address":{{"city":"Springfield","street":"{number % 97} Main Street"}}}}'
    )


def commit(port, numbers):
    """Each group commits the ten partitions of one topic, by OffsetCommit 2."""
    connection = producing.Connection(port)
    for number in numbers:
        topic = {"name": f"topic-{number % 4000}", "partitions": [{"partitionIndex": index} for index in range(10)]}
        response = connection.call("OffsetCommit", 2, groupId=f"group-{number}", topics=[topic])
        if response["topics"][0]["partitions"][-1]["errorCode"]:
            raise RuntimeError(f"group-{number} cannot commit")


def lists(options, start, _):
    broker = start()
    for first in range(0, 4000, 500):
        subprocess.run(
            [
                options.binary,
                "topic",
                "create",
                *(f"topic-{n}" for n in range(first, first + 500)),
                "--partitions",
                "10",
                "--bootstrap",
                f"127.0.0.1:{broker.port}",
                "--timeout",
                "120",
            ],
            check=True,
            stdout=subprocess.DEVNULL,
        )
    record = build_batch([(b"key", order(1).encode())])
    producing.Connection(broker.port).pour(
        [producing.produce(f"topic-{n}", {0: record}) for n in range(4000)], in_flight=64
    )
    subprocess.run(
        [
            options.binary,
            "group",
            "reset-offsets",
            "group-0",
            "--topic",
            "topic-0",
            "--to-earliest",
            "--execute",
            "--bootstrap",
            f"127.0.0.1:{broker.port}",
        ],
        check=True,
        capture_output=True,
    )
    time.sleep(2)
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda first: commit(broker.port, range(first, 10_000, 16)), range(16)))
    time.sleep(5)
    pages(options, broker)
    api = Api(broker)
    assert (api("/topics")["total"], api("/groups")["total"]) == (4000, 10_000)
    assert api("/groups?sort=lag")["items"][0]["lag"] == api("/groups?sort=-lag")["items"][0]["lag"] == 1
    for path in (
        "/cluster /topics /topics?sort=-size /topics?filter=99 /topics/topic-7 /groups /groups?filter=99 "
        "/groups?sort=-lag "
        "/groups?topic=topic-7 /groups/group-7 /clients /transactions /schemas /findings"
    ).split():
        show(f"GET {path}", [1000 * timed(lambda: api(path)) for _ in range(options.rounds)], "ms", 0)


def pages(options, broker):
    from playwright.sync_api import sync_playwright

    def load(page, view):
        page.goto(f"{broker.http}/#/{view}")
        page.wait_for_selector("main tbody tr a")

    before = broker.memory()[0]
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        for view in ("", "topics", "groups"):
            seconds = []
            for _ in range(options.rounds):
                with browser.new_page() as page:
                    seconds.append(timed(lambda: load(page, view)))
            show(f"page /#/{view}, without a cache", seconds, "s")
        for view in ("", "topics", "groups", "topics/topic-7", "groups/group-7") * 2:
            browser.new_page().goto(f"{broker.http}/#/{view}")
        samples = []
        for _ in range(20):
            time.sleep(1)
            samples.append(broker.memory()[0] - before)
        show("more memory with ten visible tabs", samples, "MB", 0)


def write_orders(broker, count, disputed):
    """Fills the topic `orders`, and returns the start of a kcat command for it."""
    kcat = f"kcat -b 127.0.0.1:{broker.port} -t orders"
    with subprocess.Popen(f"{kcat} -P -K '|'", shell=True, stdin=subprocess.PIPE, text=True) as producer:
        producer.stdin.writelines(f"{n}|{order(n, 'disputed' if n in disputed else 'paid')}\n" for n in range(count))
    return kcat


def search(options, start, folder):
    broker, count = start(), 5_000_000
    broker.create("orders", 8)
    broker.create("t", 1)
    run.build(folder)
    planted = set(random.Random(1).sample(range(count), 48)) | {0, count - 1}
    kcat = write_orders(broker, count, disputed=planted)

    def find(expected=planted, **conditions):
        assert sorted(map(int, Api(broker).search("orders", **conditions))) == sorted(expected)

    def grep(flags=""):
        assert int(subprocess.check_output(f"{kcat} -C -e -q {flags} | grep -c disputed", shell=True)) == len(planted)

    def p99():
        load = [folder / "load", str(broker.port), "produce", "t", "1100", "1", "1", "1000", "3000", "1000"]
        return float(subprocess.check_output(load).split()[5]) / 1000

    def p99_during_searches():
        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            searches = pool.submit(lambda: [find(text="disputed") for _ in iter(done.is_set, True)])
            result = p99()
            done.set()
            searches.result()
            return result

    ways = {
        "kcat | grep": grep,
        "the same without pauses for a full queue": lambda: grep(
            "-X queued.min.messages=10000000 -X queued.max.messages.kbytes=2097151"
        ),
        "search by text": lambda: find(text="disputed"),
        "by a field with text": lambda: find(where=["state=disputed"]),
        "by a field with a number": lambda: find([77], where=["id=77"]),
        "by key": lambda: find([77], key="77"),
    }
    rounds = [{name: timed(way) for name, way in ways.items()} for _ in range(options.rounds)]
    for name in ways:
        show(name, [count / 1e6 / seconds[name] for seconds in rounds], "million records/s")
        show("", [seconds["kcat | grep"] / seconds[name] for seconds in rounds], "× kcat | grep")
    pairs = [(p99(), p99_during_searches()) for _ in range(options.rounds)]
    show("a producer's p99", [alone for alone, _ in pairs], "ms")
    show("during searches", [during / alone for alone, during in pairs], "×")


def filters(options, start, _):
    """A filter is fastest if it requires a text, which rules most records out before their JSON is read."""
    broker, count = start(), 5_000_000
    broker.create("orders", 8)
    planted = set(random.Random(1).sample(range(count), 50))
    kcat = write_orders(broker, count, disputed=planted)
    above = sorted(number for number in planted if number % 500 + 0.5 > 250)

    def find(expected, **conditions):
        assert sorted(map(int, Api(broker).search("orders", **conditions))) == sorted(expected)

    def jq():
        program = 'select(.total > 250 and (.state | test("^disp.*ed$"))) | .id'
        found = subprocess.check_output(f"{kcat} -C -e -q | jq '{program}'", shell=True)
        assert sorted(map(int, found.split())) == above

    ways = {
        "by a field": lambda: find(planted, where=["state=disputed"]),
        "a comparison and a regular expression": lambda: find(
            above, filter='total > 250 && state.matches("^disp.*ed$")'
        ),
        "the same without a required text": lambda: find(above, filter='total > 250 && state.matches("^[d-u]{8}$")'),
    }
    rounds = [{name: timed(way) for name, way in ways.items()} for _ in range(options.rounds)]
    jq_seconds = timed(jq)
    show("kcat | jq, once", [count / 1e6 / jq_seconds], "million records/s")
    for name in ways:
        show(name, [count / 1e6 / seconds[name] for seconds in rounds], "million records/s")
        show("", [seconds["by a field"] / seconds[name] for seconds in rounds], "× by a field")
        show("", [jq_seconds / seconds[name] for seconds in rounds], "× kcat | jq")


def newest(options, start, _):
    """One record in 1,000 matches."""
    broker, count = start(), 20_000_000
    broker.create("orders", 8)
    write_orders(broker, count, disputed=range(0, count, 1000))
    condition = 'state == "disputed"'

    def first_hundred():
        api, found, cursor = Api(broker), [], None
        while len(found) < 100:
            step = api("/topics/orders/search", filter=condition, order="newest", limit=100 - len(found), cursor=cursor)
            found += step["records"]
            cursor = step["cursor"]
        # Records of the same millisecond may come in any order.
        assert min(int(record["key"]) for record in found) > count - 120_000

    def whole(order):
        assert len(Api(broker).search("orders", filter=condition, order=order, limit=1000)) == count // 1000

    rounds = [
        (timed(first_hundred), timed(lambda: whole("oldest")), timed(lambda: whole("newest")))
        for _ in range(options.rounds)
    ]
    show("a whole search", [forwards for _, forwards, _ in rounds], "s")
    show("the newest 100 matches", [1000 * first for first, _, _ in rounds], "ms", 0)
    show("", [first / forwards for first, forwards, _ in rounds], "× a whole search", 3)
    show("a whole search backwards", [backwards / forwards for _, forwards, backwards in rounds], "× a whole search")


def produce(options, start, _):
    """Both sides send prepared requests on four connections, one at a time on each, and wait for the sync."""
    broker = start()
    broker.create("t", 16)
    records = [(str(n), order(n)) for n in range(100)]
    body = ('{"records":[' + ",".join(f'{{"key":"{key}","value":{value}}}' for key, value in records) + "]}").encode()
    request = (
        b"POST /api/v1/topics/t/records HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
        b"Content-Length: %d\r\n\r\n%s" % (len(body), body)
    )
    frame = producing.produce(
        "t", {p: build_batch([(k.encode(), v.encode()) for k, v in records[p::16]]) for p in range(16)}, acks=-1
    )

    def by_http(_):
        connection = producing.Connection(int(broker.http.rsplit(":", 1)[1]))
        responses = connection.socket.makefile("rb")
        for _ in range(500):
            connection.socket.sendall(request)
            assert responses.readline().startswith(b"HTTP/1.1 200")
            headers = dict(line.split(b": ", 1) for line in iter(responses.readline, b"\r\n"))
            assert responses.read(int(headers[b"Content-Length"])).count(b'"offset"') == len(records)

    def by_kafka(_):
        connection = producing.Connection(broker.port)
        for _ in range(500):
            connection.socket.sendall(frame)
            producing.check_produced(connection.read_frame())

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        rates = [
            [4 * 500 * 100 / timed(lambda: list(pool.map(way, range(4)))) for way in (by_kafka, by_http)]
            for _ in range(options.rounds)
        ]
    show("Kafka's protocol", [kafka for kafka, _ in rates], "records/s", 0)
    show("HTTP", [rate for _, rate in rates], "records/s", 0)
    show("", [rate / kafka for kafka, rate in rates], "×")


def idle(options, start, _):
    seen = {"false": [], "true": []}
    for _ in range(4 * options.rounds):
        for enabled, figures in seen.items():
            broker = start(f"martlet.console.enable={enabled}")
            figures.append((1000 * broker.start_seconds, broker.memory()[0]))
            broker.stop()
    for enabled, figures in seen.items():
        show(f"martlet.console.enable={enabled}: start", [ms for ms, _ in figures], "ms", 1)
        show("", [megabytes for _, megabytes in figures], "MB", 1)


def main():
    parts = {part.__name__: part for part in (lists, search, filters, newest, lag_history, produce, idle)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=parts)
    parser.add_argument("--binary", default=str(RELEASE_BINARY))
    parser.add_argument("--rounds", type=int, default=5)
    options, brokers = parser.parse_args(), []
    with tempfile.TemporaryDirectory(dir=HERE.parent, prefix=".scale-") as folder:

        def start(*settings):
            brokers.append(Broker(options.binary, f"{folder}/data-{len(brokers)}", *settings))
            return brokers[-1]

        try:
            parts[options.what](options, start, pathlib.Path(folder))
        finally:
            for broker in brokers:
                broker.kill()


if __name__ == "__main__":
    main()
