"""Keeps the same rows in a second database. It knows the tables only from the topic."""

import os
import sys

import psycopg2
from psycopg2.sql import SQL, Identifier, Literal

import topic


def column_types(cursor, table):
    cursor.execute(
        """SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute
        WHERE attrelid = to_regclass(quote_ident(%s)) AND attnum > 0 AND NOT attisdropped""",
        [table],
    )
    return dict(cursor)


def migrate(cursor, table, old, new):
    """Changes a table's columns. Values need no conversion, because every row comes again after a schema change."""
    steps = [SQL("DROP {}").format(Identifier(name)) for name in old if name not in new]
    for name, type in new.items():
        cursor.execute("SELECT %s::regtype", [type])  # A type cannot be quoted; this fails for anything but a type.
        if name not in old:
            steps.append(SQL("ADD {} {}").format(Identifier(name), SQL(type)))
        elif type != old[name]:
            value = SQL("id::text" if name == "id" else "NULL")
            steps.append(SQL("ALTER {0} TYPE {1} USING {2}::{1}").format(Identifier(name), SQL(type), value))
    if not old:
        cursor.execute(SQL("CREATE TABLE {} ()").format(Identifier(table)))
        steps.append(SQL("ADD PRIMARY KEY (id)"))
    for step in steps:
        cursor.execute(SQL("ALTER TABLE {} {}").format(Identifier(table), step))


def apply(cursor, changes):
    tables = {table: column_types(cursor, table) for table in {change.table for change in changes}}
    for _, table, id, row, types in changes:
        if row and types != tables[table]:
            migrate(cursor, table, tables[table], types)
            tables[table] = types
        if tables[table]:
            cursor.execute(SQL("DELETE FROM {} WHERE id = {}").format(Identifier(table), Literal(id)))
        if row:
            names, values = SQL(", ").join(map(Identifier, row)), Literal(tuple(row.values()))
            cursor.execute(SQL("INSERT INTO {} ({}) VALUES {}").format(Identifier(table), names, values))


def follow(database):
    cursor = database.cursor()
    with database:
        cursor.execute("CREATE TABLE IF NOT EXISTS progress AS SELECT 0::bigint AS next_offset; TABLE progress")
        [offset] = cursor.fetchone()
    print(f"reading from offset {offset}")
    for changes in topic.read(offset):
        with database:  # The rows and the offset are stored together or not at all.
            apply(cursor, changes)
            cursor.execute("UPDATE progress SET next_offset = %s", [changes[-1].offset + 1])
        print(f"applied up to offset {changes[-1].offset}")


try:
    follow(psycopg2.connect(os.environ["REPLICA"]))
except psycopg2.Error as error:
    sys.exit(f"PostgreSQL: {error}".splitlines()[0])
