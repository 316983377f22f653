"""Examples/commit-log: whatever is changed or killed, both followers end up with what the shop's database has."""

import json
import os
import signal
import subprocess

import pytest

from databases import remove_clusters, traffic
from running import Running
from testkit.waiting import wait_until

pytestmark = pytest.mark.nightly
PSQL = ["/usr/lib/postgresql/15/bin/psql", "-XAtq", "--set=ON_ERROR_STOP=1"]
ROWS = "SELECT to_jsonb(c) FROM customers c ORDER BY id; SELECT to_jsonb(o) FROM orders o ORDER BY id"
TOTALS = "SELECT name, count(*), sum(cents) FROM orders JOIN customers c ON c.id = customer GROUP BY c.id ORDER BY c.id"


class CommitLog(Running):
    def __init__(self, directory):
        super().__init__("commit-log", directory)

    def attempt(self, statements, database="SHOP"):
        return subprocess.run([*PSQL, self.variable(database)], input=statements, text=True, capture_output=True)

    def sql(self, statements):
        done = self.attempt(statements)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def wait_for(self, query):
        wait_until(lambda: self.attempt(query).stdout == "t\n", seconds=120, what=query)

    def view(self, query="SELECT * FROM orders_per_customer"):
        return self.shell(f'sqlite3 -readonly "$DATA/view.db" "{query}" || true')

    def records(self, start="beginning"):
        """(offset, key, row or None) of the topic's records."""
        form = "--null {} --format '{offset} {key} {value}'"
        text = self.shell(f"martlet consume shop.changes --from {start} --until-end {form}")
        lines = [line.split(" ", 2) for line in text.splitlines()]
        return [(int(offset), key, json.loads(value).get("row")) for offset, key, value in lines]

    def check_followers(self):
        """Waits until the followers have read everything and compares them with the shop. Returns the topic's end."""
        self.wait_for("SELECT true")
        # This change is confirmed only after all earlier ones, and only while the broker runs.
        position = self.sql("UPDATE customers SET name = name WHERE id = 2; SELECT pg_current_wal_flush_lsn()").strip()
        self.wait_for(
            f"SELECT active AND confirmed_flush_lsn >= '{position}' FROM pg_replication_slots WHERE NOT temporary"
        )
        end = self.records(-1)[0][0] + 1
        progress = "SELECT next_offset FROM progress"
        wait_until(
            lambda: self.attempt(progress, "REPLICA").stdout == self.view(progress) == f"{end}\n",
            seconds=120,
            what="followers",
        )
        assert self.attempt(ROWS, "REPLICA").stdout == self.sql(ROWS)
        assert self.view() == self.sql(TOTALS)
        return end

    def changes_by(self, statements):
        """(key, row or None) of the records that these statements cause."""
        start = self.check_followers()
        self.sql(statements)
        self.check_followers()
        return [(key, row) for _, key, row in self.records(start)[:-1]]


@pytest.fixture
def directory(tmp_path):
    yield tmp_path
    remove_clusters(tmp_path)


def test_commit_log(directory):
    with CommitLog(directory) as example:
        follow_the_page(example)
        changes_come_in_order(example)
        large_values_stay(example)
        nothing_is_confirmed_without_the_broker(example)
        an_interrupted_copy_starts_again(example)
        every_part_is_killed_during_writes(example)
        rows = example.sql(ROWS)
    with CommitLog(directory) as example:
        assert example.sql(ROWS) == rows
        a_new_follower_reads_the_compacted_topic(example)
        assert "copied" not in example.output()


def follow_the_page(example):
    change, look, kill, cut_off, inspect = example.page_commands()
    example.check_followers()
    assert example.view() == "Ann|2|2000\nBob|1|4500\n"
    example.shell(change)
    example.check_followers()
    shown = example.shell(look)
    assert all(text in shown for text in ("orders/2 deleted", "1200 | f", "4800"))
    example.shell(kill)
    example.check_followers()
    assert example.view() == "Ann|1|1201\nBob|2|4802\n"
    example.shell(cut_off)
    example.check_followers()
    wait_until(
        lambda: "copied 4 rows, and deleted 1" in example.output().partition("cut off")[2],
        seconds=120,
        what="a new copy",
    )
    assert example.view() == "Ann|1|1201\nBob|1|301\n"
    assert "orders/3" in example.shell(inspect)


def changes_come_in_order(example):
    changes = example.changes_by("""
        INSERT INTO orders VALUES (5, 1, 1);
        BEGIN; INSERT INTO orders VALUES (99, 1, 1); ROLLBACK;
        UPDATE orders SET cents = 2, customer = 2 WHERE id = 5;
        UPDATE orders SET id = 6 WHERE id = 5;
        BEGIN; INSERT INTO orders VALUES (7, 1, 3); TRUNCATE orders; INSERT INTO orders VALUES (4, 1, 4); COMMIT""")
    assert [(key, row and row["cents"]) for key, row in changes] == [
        ("orders/5", "1"),
        ("orders/5", "2"),
        ("orders/5", None),
        ("orders/6", "2"),
        ("orders/7", "3"),
        ("orders/10", None),
        ("orders/4", None),
        ("orders/6", None),
        ("orders/7", None),
        ("orders/4", "4"),
    ]


def large_values_stay(example):
    (_, before), (_, after) = example.changes_by("""
        UPDATE customers SET notes = (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 1000) n) WHERE id = 1;
        UPDATE customers SET name = 'Änn O''Neil 100%' WHERE id = 1""")
    assert len(after["notes"]) == 32_000
    assert after == before | {"name": "Änn O'Neil 100%"}


def nothing_is_confirmed_without_the_broker(example):
    os.kill(example.pid("broker"), signal.SIGSTOP)
    position = example.sql("INSERT INTO orders VALUES (20, 1, 5) RETURNING pg_current_wal_insert_lsn()").strip()
    example.wait_for(f"SELECT sent_lsn > '{position}' FROM pg_stat_replication")
    example.kill("capture")
    assert example.sql(f"SELECT confirmed_flush_lsn <= '{position}' FROM pg_replication_slots") == "t\n"
    example.kill("capture", "broker")
    example.check_followers()


def an_interrupted_copy_starts_again(example):
    """The broker refuses the large row, so every copy ends half-way until the limit is lifted."""
    example.shell("martlet config set --topic shop.changes max.message.bytes=10000")
    capture = example.pid("capture")
    example.sql("""BEGIN;
        ALTER TABLE orders DROP paid, ALTER id TYPE bigint, ALTER cents TYPE bigint USING cents * 2;
        ALTER TABLE customers RENAME notes TO "Remarks";
        ALTER TABLE customers ADD tags text[] DEFAULT '{a,"b c"}', ADD credit numeric(6, 2) DEFAULT 1.5;
        COMMIT""")
    wait_until(lambda: example.pid("capture") != capture, seconds=120, what="a copy that fails")
    assert example.sql("SELECT count(*) FROM pg_replication_slots WHERE NOT temporary") == "0\n"
    example.shell("martlet config unset --topic shop.changes max.message.bytes")
    example.check_followers()


def every_part_is_killed_during_writes(example):
    def write(number):
        id = 1000 + 3 * number
        return example.attempt(f"""
            INSERT INTO orders SELECT n, 1 + n % 2, n FROM generate_series({id}, {id + 2}) n;
            UPDATE orders SET customer = 3 - customer, id = -id WHERE id = {id - 2};
            DELETE FROM orders WHERE id = {id - 1}""")

    def stored():
        return int(example.attempt("SELECT max(id) FROM orders", "REPLICA").stdout or 0)

    with traffic(write) as writes:
        example.sql("ALTER TABLE orders ADD gift boolean DEFAULT true")
        for parts in (["replica", "view"], ["capture"], ["broker"], ["shop-db", "replica-db"]):
            newest = 1000 + 3 * len(writes)
            wait_until(lambda: stored() > newest, seconds=120, what="new orders in the replica")
            example.kill(*parts)
    example.check_followers()


def a_new_follower_reads_the_compacted_topic(example):
    example.shell("""
        martlet config set --broker 1 log.cleaner.backoff.ms=100
        martlet config set --topic shop.changes segment.ms=1 min.cleanable.dirty.ratio=0""")
    example.check_followers()
    wait_until(lambda: example.records()[0][0] > 0, seconds=120, what="compaction")
    assert example.attempt("DROP TABLE customers, orders, progress", "REPLICA").returncode == 0
    example.kill("replica")
    example.check_followers()
