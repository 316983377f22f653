"""Decodes Debezium's change events. They are Avro, and their schemas are in Martlet's registry."""

import io
import json
import os
import struct
from dataclasses import dataclass
from datetime import datetime
from functools import cache

import fastavro
import pyarrow as pa
import requests

from lake import KEY

TIME_WITH_ZONE = pa.timestamp("us", tz="UTC")
# By Debezium's name for a type, or else by Avro's.
COLUMN_TYPES = {
    "io.debezium.time.Date": pa.date32(),
    "io.debezium.time.MicroTimestamp": pa.timestamp("us"),
    "io.debezium.time.ZonedTimestamp": TIME_WITH_ZONE,
    "boolean": pa.bool_(),
    "int": pa.int32(),
    "long": pa.int64(),
    "float": pa.float32(),
    "double": pa.float64(),
    "string": pa.string(),
    "bytes": pa.binary(),
}


class Undecodable(Exception):
    """The record is not a change event that the sink understands. Trying again will not help."""


@dataclass
class Change:
    # The type of each column that the database's table had at the time.
    columns: dict[str, pa.DataType]
    # The key that the row had before the change, or None for an insert.
    old_key: int | None
    # The row after the change, or None for a delete.
    row: dict | None
    # All rows are removed first.
    truncates: bool


def decode(record):
    """The Change that a record of the topic describes."""
    try:
        return decode_event(record.value(), headers=dict(record.headers() or []))
    except requests.RequestException:
        raise  # The registry is unavailable, which says nothing about the record.
    except Exception as error:
        raise Undecodable(f"{type(error).__name__}: {error}") from error


def decode_event(value, headers):
    # A value is a zero byte, the id of its schema in four bytes, and the Avro data.
    magic, schema_id = struct.unpack_from(">bi", value)
    if magic != 0:
        raise ValueError("the value does not begin with the id of a schema")
    schema, columns = schema_and_columns(schema_id)
    event = fastavro.schemaless_reader(io.BytesIO(value[5:]), schema)

    row = event["after"]
    for name, column in columns.items():
        # Debezium writes a time with a zone as text.
        if column == TIME_WITH_ZONE and row and row[name]:
            row[name] = datetime.fromisoformat(row[name])

    if "__debezium.oldkey" in headers:
        old_key = json.loads(headers["__debezium.oldkey"])[KEY]
    elif event["before"]:
        old_key = event["before"][KEY]
    else:
        old_key = None

    # Debezium begins with a snapshot of all rows, and repeats it if it was interrupted. A row that was deleted between
    # the two attempts would stay in the lake for ever, so the first row of a snapshot empties the table.
    begins_snapshot = event["source"]["snapshot"] == "first"
    return Change(columns, old_key, row, truncates=event["op"] == "t" or begins_snapshot)


@cache
def schema_and_columns(schema_id):
    """The schema of an event, and the types of its row's columns. A new column means a new schema."""
    response = requests.get(f"{os.environ['REGISTRY']}/schemas/ids/{schema_id}", timeout=30)
    if response.status_code == 404:
        raise LookupError(f"the registry has no schema {schema_id}")
    response.raise_for_status()
    schema = json.loads(response.json()["schema"])

    [row] = [without_null(field["type"]) for field in schema["fields"] if field["name"] == "before"]
    columns = {field["name"]: column_type(without_null(field["type"])) for field in row["fields"]}
    return fastavro.parse_schema(schema), columns


def without_null(avro_type):
    """Avro declares an optional value as a union of null and its type."""
    if isinstance(avro_type, list):
        return next(member for member in avro_type if member != "null")
    return avro_type


def column_type(avro_type):
    if isinstance(avro_type, str):
        avro_type = {"type": avro_type}
    if avro_type.get("logicalType") == "decimal":
        return pa.decimal128(avro_type["precision"], avro_type["scale"])
    for name in (avro_type.get("connect.name"), avro_type["type"]):
        if name in COLUMN_TYPES:
            return COLUMN_TYPES[name]
    raise TypeError(f"COLUMN_TYPES has no entry for {avro_type}")
