"""Computes all totals from the stored log, into batch.json. With --nightly, does so again at every midnight (UTC)."""

import json
import os
import sqlite3
import sys
import time
from contextlib import closing
from pathlib import Path

from sales import DATA, GRACE_MS, WINDOW_MS, parse, stored

DAY_SECONDS = 24 * 60 * 60
QUERY = Path(__file__).with_suffix(".sql").read_text()


def rows():
    for record in stored("sales"):
        if (sale := parse(record.get("value"))) and record.get("key") and record["timestamp"] >= 0:
            yield record["key"], record["offset"], record["timestamp"], sale["cents"], json.dumps(sale["words"])


def run():
    with closing(sqlite3.connect("")) as database:
        database.execute("CREATE TABLE sales (shop, log_offset, time, cents, words)")
        read = database.executemany("INSERT INTO sales VALUES (?, ?, ?, ?, ?)", rows()).rowcount
        totals = [json.loads(total) for (total,) in database.execute(QUERY, {"window": WINDOW_MS, "grace": GRACE_MS})]
    # A run that is killed leaves the result of the run before it.
    draft = DATA / f"batch.json.{os.getpid()}"
    draft.write_text(json.dumps(totals))
    draft.replace(DATA / "batch.json")
    print(f"read {read} sales, of which {read - sum(total['sales'] for total in totals)} came too late")


run()
while "--nightly" in sys.argv:
    time.sleep(DAY_SECONDS - time.time() % DAY_SECONDS)
    run()
