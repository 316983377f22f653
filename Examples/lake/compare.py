"""Waits until DuckDB finds the Iceberg table equal to PostgreSQL's, in every row and column."""

import os
import subprocess
import sys
import tempfile
import time

import lake

PATIENCE_SECONDS = 150


def compare(export):
    """Whether the lake equals this CSV file of the database's table, and a sentence about it."""
    duckdb = lake.open_table().scan().to_duckdb(table_name="lake")
    # PostgreSQL writes NULL as nothing, and an empty text as two quotes.
    database = duckdb.read_csv(export, header=True, all_varchar=True, allow_quoted_nulls=False)
    lake_columns = duckdb.table("lake").columns
    if database.columns != lake_columns:
        return False, f"The database has the columns {database.columns}, but the lake has {lake_columns}."

    duckdb.execute("CREATE TABLE shop AS FROM lake LIMIT 0")
    database.insert_into("shop")
    missing = len(duckdb.sql("FROM shop EXCEPT ALL FROM lake"))
    surplus = len(duckdb.sql("FROM lake EXCEPT ALL FROM shop"))
    if missing or surplus:
        return False, f"The lake lacks {missing} of the database's rows, and has {surplus} others."
    return True, f"The lake equals the database: {len(duckdb.table('lake'))} rows, {len(lake_columns)} columns."


def export_and_compare():
    with tempfile.NamedTemporaryFile(suffix=".csv") as export:
        command = ["psql", os.environ["SHOP"], "-Xc", "COPY orders TO STDOUT (FORMAT csv, HEADER)"]
        done = subprocess.run(command, stdout=export, stderr=subprocess.PIPE, text=True)
        if done.returncode != 0:
            return False, done.stderr
        return compare(export.name)


deadline = time.monotonic() + PATIENCE_SECONDS
while True:
    is_equal, verdict = export_and_compare()
    if is_equal:
        print(verdict)
        break
    if time.monotonic() > deadline:
        sys.exit(verdict)
    time.sleep(1)
