"""Keeps the number and the sum of each customer's orders in SQLite, without ever adding all of them up."""

import os
import sqlite3

import topic

database = sqlite3.connect(f"{os.environ['DATA']}/view.db")
database.executescript("""
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS progress AS SELECT 0 AS next_offset;
    CREATE TABLE IF NOT EXISTS names (customer integer PRIMARY KEY, name text);
    CREATE TABLE IF NOT EXISTS counted (id integer PRIMARY KEY, customer integer, cents integer);
    CREATE TABLE IF NOT EXISTS totals (customer integer PRIMARY KEY, orders integer, cents integer);
    CREATE VIEW IF NOT EXISTS orders_per_customer AS
        SELECT name, orders, cents FROM totals JOIN names USING (customer) WHERE orders > 0 ORDER BY customer;
""")


def add(customer, orders, cents):
    database.execute(
        """INSERT INTO totals VALUES (?, ?, ?) ON CONFLICT DO UPDATE
        SET orders = orders + excluded.orders, cents = cents + excluded.cents""",
        (customer, orders, cents),
    )


def apply(table, id, row):
    if table == "customers":
        database.execute("DELETE FROM names WHERE customer = ?", [id])
        if row:
            database.execute("INSERT INTO names VALUES (:id, :name)", row)
    elif table == "orders":
        # What the order has counted so far is taken back first, so a change that comes twice counts once.
        counted = database.execute("DELETE FROM counted WHERE id = ? RETURNING customer, cents", [id]).fetchall()
        for customer, cents in counted:
            add(customer, -1, -cents)
        if row:
            database.execute("INSERT INTO counted VALUES (:id, :customer, :cents)", row)
            add(row["customer"], 1, row["cents"])


[offset] = database.execute("SELECT next_offset FROM progress").fetchone()
print(f"reading from offset {offset}")
for changes in topic.read(offset):
    with database:  # The totals and the offset are stored together or not at all.
        for change in changes:
            apply(change.table, change.id, change.row)
        database.execute("UPDATE progress SET next_offset = ?", [changes[-1].offset + 1])
    print(f"applied up to offset {changes[-1].offset}")
