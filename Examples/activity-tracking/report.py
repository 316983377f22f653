"""The first reader: copies events into SQLite as they come, and serves today's numbers."""

import os
import sqlite3
import threading
from contextlib import closing
from datetime import date, datetime, time

import waitress
from flask import Flask

import activity

DATABASE = activity.DATA / "report.sqlite"
DAY_MS = 24 * 3600 * 1000
TABLES = """
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS events (
        id TEXT PRIMARY KEY, time INTEGER, visitor TEXT, action TEXT, page TEXT, product TEXT);
    CREATE INDEX IF NOT EXISTS events_by_time ON events (time);"""
INSERT = "INSERT OR IGNORE INTO events VALUES (:id, :time, :visitor, :action, :page, :product)"
PAGES = """
    SELECT page, count(*) AS views FROM events WHERE time >= ? AND action = 'view'
    GROUP BY page ORDER BY views DESC, page LIMIT 20"""
# A session ends after 30 minutes without an event. Its step is the furthest one in FUNNEL that it reached.
FUNNEL = ["Came to the shop", "Saw a product", "Added to the cart", "Bought"]
SESSIONS = """
    WITH gaps AS (
        SELECT *, time - lag(time, 1, time) OVER (PARTITION BY visitor ORDER BY time) AS gap FROM events WHERE time >= ?
    ), numbered AS (
        SELECT *, sum(gap > 30 * 60 * 1000) OVER (PARTITION BY visitor ORDER BY time) AS session FROM gaps
    )
    SELECT visitor, count(*) AS events, (max(time) - min(time)) / 1000 AS seconds,
        max(CASE action WHEN 'buy' THEN 3 WHEN 'add' THEN 2 ELSE product IS NOT NULL END) AS step
    FROM numbered GROUP BY visitor, session ORDER BY max(time) DESC"""

app = Flask(__name__)


def midnight():
    return int(datetime.combine(date.today(), time.min).timestamp() * 1000)


@app.get("/")
def show_page():
    return app.send_static_file("report.html")


@app.get("/today")
def today():
    with closing(sqlite3.connect(DATABASE)) as database:
        database.row_factory = sqlite3.Row
        pages = [list(row) for row in database.execute(PAGES, [midnight()])]
        sessions = [dict(row) for row in database.execute(SESSIONS, [midnight()])]
    return {
        "events": sum(session["events"] for session in sessions),
        "visitors": len({session["visitor"] for session in sessions}),
        "sessions": len(sessions),
        "pages": pages,
        "funnel": [[name, sum(session["step"] >= step for session in sessions)] for step, name in enumerate(FUNNEL)],
        "latest": sessions[:6],
    }


def follow(database):
    # With an instance id, a new process takes the place of a killed one at once.
    consumer = activity.new_consumer(
        {"group.id": "report", "group.instance.id": "report", "auto.commit.interval.ms": 1000}
    )
    consumer.subscribe([activity.TOPIC])
    while True:
        messages = consumer.consume(1000, timeout=0.2)
        with database:
            database.executemany(INSERT, activity.decode(messages))
            database.execute("DELETE FROM events WHERE time < ?", [midnight() - DAY_MS])
        # Offsets move only after the database has the events. INSERT ignores those that a crash here repeats.
        for message in messages:
            consumer.store_offsets(message)


if __name__ == "__main__":
    with closing(sqlite3.connect(DATABASE)) as connection:
        connection.executescript(TABLES)
        server = waitress.create_server(app, host="127.0.0.1", port=os.environ["REPORT_PORT"], threads=8)
        threading.Thread(target=server.run, daemon=True).start()
        follow(connection)
