"""Three stores with full-text search.

`add` returns when the lines are on disk, and keeps one line for each id.
`search` gives the newest lines whose message has all of the words.
"""

import json
import os
import sqlite3
import sys
from collections import namedtuple
from contextlib import contextmanager
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import psycopg2
from psycopg2.extras import execute_values

DATA = Path(os.environ["DATA"])

Line = namedtuple("Line", "id time_ms service level message")


class Postgres:
    name = "postgres"

    def __init__(self):
        connection = psycopg2.connect(os.environ["POSTGRES"])
        connection.autocommit = True
        self.cursor = connection.cursor()

    def create(self):
        # Punctuation is removed, or else PostgreSQL would take all of "/shop/tea" for one word.
        self.cursor.execute(r"""
            CREATE TABLE IF NOT EXISTS logs (
                id text PRIMARY KEY, time_ms bigint, service text, level text, message text, words tsvector
                GENERATED ALWAYS AS (to_tsvector('simple', regexp_replace(message, '\W', ' ', 'g'))) STORED);
            CREATE INDEX IF NOT EXISTS logs_words ON logs USING gin (words)""")

    def add(self, lines):
        execute_values(self.cursor, "INSERT INTO logs VALUES %s ON CONFLICT DO NOTHING", lines, page_size=len(lines))

    def search(self, words, limit):
        self.cursor.execute(
            r"""SELECT id, time_ms, service, level, message FROM logs
            WHERE words @@ plainto_tsquery('simple', regexp_replace(%s, '\W', ' ', 'g'))
            ORDER BY time_ms DESC LIMIT %s""",
            (" ".join(words), limit),
        )
        return [Line(*row) for row in self.cursor]


class SQLite:
    name = "sqlite"

    def __init__(self):
        self.database = sqlite3.connect(DATA / "logs.db")

    def create(self):
        self.database.executescript("""
            PRAGMA journal_mode = WAL;
            CREATE TABLE IF NOT EXISTS logs (number integer PRIMARY KEY, id UNIQUE, time_ms, service, level, message);
            CREATE VIRTUAL TABLE IF NOT EXISTS words USING fts5 (message, content = logs, content_rowid = number);
            CREATE TRIGGER IF NOT EXISTS index_words AFTER INSERT ON logs BEGIN
                INSERT INTO words (rowid, message) VALUES (new.number, new.message);
            END""")

    def add(self, lines):
        with self.database:
            self.database.executemany("INSERT INTO logs VALUES (NULL, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING", lines)

    def search(self, words, limit):
        query = " ".join('"' + word.replace('"', '""') + '"' for word in words)
        rows = self.database.execute(
            """SELECT id, time_ms, service, level, message FROM logs
            WHERE number IN (SELECT rowid FROM words(?)) ORDER BY time_ms DESC LIMIT ?""",
            (query, limit),
        )
        return [Line(*row) for row in rows]


class OpenSearch:
    name = "opensearch"

    def request(self, method, path, *documents):
        body = "".join(json.dumps(document) + "\n" for document in documents).encode()
        request = Request(os.environ["INDEX_URL"] + path, body, {"Content-Type": "application/json"}, method=method)
        with urlopen(request, timeout=60) as response:
            return json.load(response)

    def create(self):
        types = Line(id="keyword", time_ms="date", service="keyword", level="keyword", message="text")
        properties = {field: {"type": type} for field, type in types._asdict().items()}
        try:
            self.request("PUT", "", {"mappings": {"properties": properties}})
        except HTTPError as error:
            if b"resource_already_exists_exception" not in error.read():
                raise

    def add(self, lines):
        actions = [part for line in lines for part in ({"index": {"_id": line.id}}, line._asdict())]
        # The status is 200 even if lines were refused.
        for item in self.request("POST", "/_bulk", *actions)["items"]:
            if error := item["index"].get("error"):
                raise OSError(error)

    def search(self, words, limit):
        query = {"match": {"message": {"query": " ".join(words), "operator": "and"}}}
        response = self.request("POST", "/_search", {"query": query, "sort": {"time_ms": "desc"}, "size": limit})
        return [Line(**hit["_source"]) for hit in response["hits"]["hits"]]


@contextmanager
def chosen_store():
    """The store that the file $DATA/store names. If the store fails, the program ends with one line that says why."""
    name = (DATA / "store").read_text().strip()
    stores = {store.name: store for store in (Postgres, SQLite, OpenSearch)}
    if name not in stores:
        sys.exit(f"{DATA / 'store'} has to name one of {', '.join(stores)}")
    try:
        yield stores[name]()
    except (psycopg2.Error, sqlite3.Error, OSError) as error:
        sys.exit(f"{name}: {error}".splitlines()[0])
