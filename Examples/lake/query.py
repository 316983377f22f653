"""Usage: query.py SQL. Asks DuckDB about the Iceberg table `orders`, which it reads through pyiceberg."""

import sys

import lake

if len(sys.argv) != 2:
    sys.exit(__doc__)
duckdb = lake.open_table().scan().to_duckdb(table_name="orders")
duckdb.sql(sys.argv[1]).show()
