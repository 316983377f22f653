"""What the console and the HTTP API cost, on one broker with default settings.

    lists        4,000 topics, 40,000 partitions, 10,000 groups: each list, each page, ten tabs
    search       5 million JSON records: beside kcat | grep, and a producer's p99 meanwhile
    filters      the same with comparisons and regular expressions: beside a field, and kcat | jq
    newest       the newest 100 matches of 20 million records, beside a whole search
    lag_history  the memory and processor time for 24 hours of 10,000 groups
    produce      100 records with keys in each request, beside Kafka's protocol
    idle         start and memory, with and without a console that nobody uses

Needs cc, kcat and jq; for the pages Playwright and Chromium, which `make console-tools` installs.
"""

import concurrent.futures
import http.client
import json
import random
import shutil
import subprocess
import threading
import time

from benchkit import producing
from benchkit.figures import seconds_of, show
from benchkit.load import Generator, single_producer
from benchkit.servers import Broker, new_folder
from console.lag_history import SAMPLES, create_groups, lag_history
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


def order(number, state="paid"):
    return (
        f'{{"id":{number},"customer":"customer-{number % 9973}","state":"{state}","total":{number % 500}.5,'
        f'"items":[{{"sku":"sku-{number % 101}","count":2}}],'
        f'"address":{{"city":"Springfield","street":"{number % 97} Main Street"}}}}'
    )


def lists(options, start, _):
    broker = start()
    topics = [f"topic-{number}" for number in range(options.topics)]
    create_groups(broker, options.groups, topics)
    record = build_batch([(b"key", order(1).encode())])
    producing.Connection(broker.port).pour([producing.produce(topic, {0: record}) for topic in topics], in_flight=64)
    time.sleep(5)
    pages(options, broker)
    api = Api(broker)
    assert (api("/topics")["total"], api("/groups")["total"]) == (options.topics, options.groups)
    assert api("/groups?sort=lag")["items"][0]["lag"] == api("/groups?sort=-lag")["items"][0]["lag"] == 1
    for path in (
        "/cluster /topics /topics?sort=-size /topics?filter=99 /topics/topic-7 /groups /groups?filter=99 "
        "/groups?sort=-lag "
        "/groups?topic=topic-7 /groups/group-7 /clients /transactions /schemas /findings"
    ).split():
        show(f"GET {path}", [1000 * seconds_of(lambda: api(path)) for _ in range(options.rounds)], "ms", 0)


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
                    seconds.append(seconds_of(lambda: load(page, view)))
            show(f"page /#/{view}, without a cache", seconds, "s")
        for view in ("", "topics", "groups", "topics/topic-7", "groups/group-7") * 2:
            browser.new_page().goto(f"{broker.http}/#/{view}")
        samples = []
        for _ in range(options.tab_seconds):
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
    broker = start()
    count = options.records
    broker.create("orders", 8)
    broker.create("t", 1)
    generator = Generator(folder)
    planted = set(random.Random(1).sample(range(count), 48)) | {0, count - 1}
    kcat = write_orders(broker, count, disputed=planted)

    def find(expected=planted, **conditions):
        assert sorted(map(int, Api(broker).search("orders", **conditions))) == sorted(expected)

    def grep(flags=""):
        assert int(subprocess.check_output(f"{kcat} -C -e -q {flags} | grep -c disputed", shell=True)) == len(planted)

    def p99():
        return generator.latencies_ms(broker.port, single_producer(6 * options.requests), rate=1_000)["p99"]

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
    rounds = [{name: seconds_of(way) for name, way in ways.items()} for _ in range(options.rounds)]
    for name in ways:
        show(name, [count / 1e6 / seconds[name] for seconds in rounds], "million records/s")
        show("", [seconds["kcat | grep"] / seconds[name] for seconds in rounds], "× kcat | grep")
    pairs = [(p99(), p99_during_searches()) for _ in range(options.rounds)]
    show("a producer's p99", [alone for alone, _ in pairs], "ms")
    show("during searches", [during / alone for alone, during in pairs], "×")


def filters(options, start, _):
    """A filter is fastest if it requires a text, which rules most records out before their JSON is read."""
    broker = start()
    count = options.records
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
    rounds = [{name: seconds_of(way) for name, way in ways.items()} for _ in range(options.rounds)]
    jq_seconds = seconds_of(jq)
    show("kcat | jq, once", [count / 1e6 / jq_seconds], "million records/s")
    for name in ways:
        show(name, [count / 1e6 / seconds[name] for seconds in rounds], "million records/s")
        show("", [seconds["by a field"] / seconds[name] for seconds in rounds], "× by a field")
        show("", [jq_seconds / seconds[name] for seconds in rounds], "× kcat | jq")


def newest(options, start, _):
    """One record in 1,000 matches."""
    broker = start()
    count = 4 * options.records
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
        (seconds_of(first_hundred), seconds_of(lambda: whole("oldest")), seconds_of(lambda: whole("newest")))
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
        for _ in range(options.requests):
            connection.socket.sendall(request)
            assert responses.readline().startswith(b"HTTP/1.1 200")
            headers = dict(line.split(b": ", 1) for line in iter(responses.readline, b"\r\n"))
            assert responses.read(int(headers[b"Content-Length"])).count(b'"offset"') == len(records)

    def by_kafka(_):
        connection = producing.Connection(broker.port)
        for _ in range(options.requests):
            connection.socket.sendall(frame)
            producing.check_produced(connection.read_frame())

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        rates = [
            [
                4 * options.requests * 100 / seconds_of(lambda: list(pool.map(way, range(4))))
                for way in (by_kafka, by_http)
            ]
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


MEASUREMENTS = {each.__name__: each for each in (lists, search, filters, newest, lag_history, produce, idle)}


def run(measurement, options):
    brokers = []
    with new_folder() as folder:

        def start(*settings):
            brokers.append(Broker(options.binary, folder / f"data-{len(brokers)}", *settings))
            return brokers[-1]

        try:
            measurement(options, start, folder)
        finally:
            for broker in brokers:
                broker.kill()


def add_options(parser):
    parser.add_measurements(MEASUREMENTS)
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--topics", 4_000, tiny=10)
    parser.add_size("--groups", 10_000, tiny=20)
    parser.add_size("--tab-seconds", 20, tiny=1, help="for which the ten tabs are open")
    parser.add_size("--records", 5_000_000, tiny=26_000, help="to search; newest has four times as many")
    parser.add_size("--requests", 500, tiny=20, help="on each connection of produce; search has six times as many")
    parser.add_size("--samples", SAMPLES + 12, tiny=3, help="of the lag history")
    parser.add_size("--sample-seconds", 3.0, tiny=1.0, help="between two samples")


def main(options):
    for name in options.measurements:
        run(MEASUREMENTS[name], options)
