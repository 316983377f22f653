"""Examples/metrics-and-logs: each line is found once, in the old store and in the new one, whatever is killed."""

import os
import re
from pathlib import Path

import pytest

from databases import remove_clusters, traffic
from running import Running
from testkit.programs import Program
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

pytestmark = pytest.mark.nightly
TEAPOT = ["kitchen warning: the teapot is empty", "shop warning: GET /teapot HTTP/1.1 responded with 404"]
ODD = ["unknown unknown: odd \ufffd text", 'unknown unknown: ["odd"]', "1 None: odd   ?"]
NOT_FOUND = 'shop_requests_total{status="404",instance="shop"}'


class MetricsAndLogs(Running):
    def __init__(self, directory, opensearch=""):
        super().__init__("metrics-and-logs", directory, OPENSEARCH_URL=opensearch)

    def send(self, word, number):
        """Has both producers log a line, and returns these lines."""
        self.shell(f"""logger --tcp -n 127.0.0.1 -P $SYSLOG_PORT -t test '{word} "{number}"'
            curl -s 127.0.0.1:$SHOP_PORT/{word}/{number}""")
        return [f'test notice: {word} "{number}"', f"shop warning: GET /{word}/{number} HTTP/1.1 responded with 404"]

    def search(self, store, words):
        lines = self.shell(f"python search.py --limit 10000 {words} || echo failed").splitlines()
        assert lines.pop() in ("failed", f"({len(lines)} from {store})")
        return sorted(line.split(" ", 1)[1] for line in lines)

    def expect(self, store, words, lines):
        wait_until(lambda: set(self.search(store, words)) >= set(lines), seconds=120, what=f"{words} in {store}")
        assert self.search(store, words) == sorted(lines)

    def expect_in_prometheus(self, query):
        command = f"promtool query instant http://127.0.0.1:$PROMETHEUS_PORT '{query}' || true"
        wait_until(lambda: "=>" in self.shell(command), seconds=120, what=query)

    def expect_new_line(self, store, sent, word="parcel"):
        number = len(sent) + 2
        wait_until(lambda: self.search(store, f"{word} {number}"), seconds=120, what=f"a new line in {store}")


@pytest.fixture
def directory(tmp_path):
    yield tmp_path
    remove_clusters(tmp_path)


def test_postgres_then_sqlite(directory):
    with MetricsAndLogs(directory) as example:
        lines = exchange_the_store(example, "sqlite", killed_before=["indexer", "postgres"])
        lines += kill_all_but_the_producers(example)
        the_broker_shows_the_lag(example)
        example.kill("shop", "rsyslog", "visitor")
        listening = "(: </dev/tcp/127.0.0.1/$SHOP_PORT && : </dev/tcp/127.0.0.1/$SYSLOG_PORT && echo yes) || true"
        wait_until(lambda: example.shell(listening), seconds=120, what="the producers")
        example.expect("sqlite", "back", example.send("back", 1))
        example.expect_in_prometheus(f"{NOT_FOUND} == 1")
    with MetricsAndLogs(directory) as example:
        lines += example.send("parcel", "again")
        example.expect("sqlite", "parcel", lines)
        example.shell('echo postgres > "$DATA/store"')
        example.kill("indexer")
        example.expect("postgres", "parcel", lines)


@pytest.fixture
def opensearch(tmp_path):
    """The URL of OpenSearch: OPENSEARCH_URL, or that of a server which the program `search-server` in SERVERS_HOME runs
    for one test.
    """
    if url := os.environ.get("OPENSEARCH_URL"):
        yield url
        return
    server = Path(os.environ.get("SERVERS_HOME") or "/nowhere") / "search-server"
    if not server.exists():
        pytest.skip("OPENSEARCH_URL is not set, and there is no search-server in SERVERS_HOME")
    port = reserve_port()
    # Without the optimizing compiler and a concurrent collector, Java leaves the processors to the test.
    options = {"SEARCH_HEAP": "-Xms256m -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData"}
    with Program(server, "-dir", tmp_path / "opensearch", "-port", port, env=os.environ | options) as program:
        program.wait_for("^started on ")
        yield f"http://127.0.0.1:{port}"


def test_postgres_then_opensearch(directory, opensearch):
    with MetricsAndLogs(directory, opensearch) as example:
        try:
            exchange_the_store(example, "opensearch")
        finally:
            # The indexer has to leave first, or its next line would create the index again.
            example.shell('echo postgres > "$DATA/store"')
            example.kill("indexer")
            example.shell("curl -sS -X DELETE $INDEX_URL")


def exchange_the_store(example, store, killed_before=()):
    log, _, exchange, _, _ = example.page_commands()
    producers = example.pid("shop"), example.pid("rsyslog")
    example.shell(log)
    example.shell(r"""
        printf '%s\n' $'odd \xff text' '["odd"]' '{"service":1,"level":null,"message":"odd \u0000 \ud800"}' |
        martlet produce logs""")
    check_first_lines(example, "postgres")
    with traffic(lambda number: example.send("parcel", number)) as sent:
        for part in killed_before:
            example.kill(part)
            example.expect_new_line("postgres", sent)
        example.shell(exchange)
        example.expect_new_line(store, sent)
        example.kill("indexer")
    lines = sum(sent, [])
    example.expect(store, "parcel", lines)
    check_first_lines(example, store)
    assert (example.pid("shop"), example.pid("rsyslog")) == producers
    example.expect_in_prometheus(f"{NOT_FOUND} == {len(sent) + 1}")
    return lines


def check_first_lines(example, store):
    example.expect(store, "teapot", TEAPOT)
    example.expect(store, "odd", ODD)
    assert example.search(store, "EMPTY teapot") == TEAPOT[:1]


def kill_all_but_the_producers(example):
    _, look, _, kill, _ = example.page_commands()
    before = example.search("sqlite", "parcel")
    with traffic(lambda number: example.send("parcel", f"kill/{number}")) as sent:
        wait_until(lambda: sent, seconds=120, what="traffic")
        example.shell(kill)
        example.expect_new_line("sqlite", sent, "kill")
    lines = sum(sent, [])
    example.expect("sqlite", "parcel", before + lines)
    count = len(before + lines) // 2 + 1
    example.expect_in_prometheus(f"{NOT_FOUND} == {count}")
    example.expect_in_prometheus(f"resets({NOT_FOUND}[1h]) == 0")
    wait_until(
        lambda: re.search(rf'(?s)\(2 from sqlite\).*"404"}} => {count} ', example.shell(look)),
        seconds=120,
        what="the page",
    )
    return lines


def the_broker_shows_the_lag(example):
    patterns = [
        r"logs +0 +\d+ +\d+ +[1-9]\d* +[1-9][\d.]* s",
        r'lag\{consumergroup="logs-to-sqlite".*\} [1-9]',
        r'lag_seconds\{consumergroup="logs-to-sqlite".*\} [1-9]',
    ]

    def is_shown():
        shown = example.shell(example.page_commands()[-1])
        return all(re.search(pattern, shown) for pattern in patterns)

    wait_until(is_shown, seconds=120, what="the lag of a frozen indexer")
    example.expect_in_prometheus('kafka_consumergroup_lag_seconds{consumergroup="logs-to-postgres"} > 0')
