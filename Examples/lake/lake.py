"""The Iceberg table. Each commit holds changes together with the position in the topic up to which they go."""

import json
import os
import warnings
from dataclasses import asdict, dataclass

import pyarrow as pa
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.expressions import AlwaysTrue, In
from pyiceberg.table.snapshots import ancestors_of

TABLE = "shop.orders"
KEY = "id"
POSITION_PROPERTY = "kafka.position"

# An insert is written like an update, so most of its deletes find nothing.
warnings.filterwarnings("ignore", "Delete operation did not match any records")


@dataclass
class Position:
    # A topic that is deleted and created again has the same name and the same offsets, but another id.
    topic_id: str
    next_offset: int


def open_catalog():
    """The catalog says which file describes the current state of a table. A commit replaces that file's name."""
    folder = f"{os.environ['DATA']}/lake"
    os.makedirs(folder, exist_ok=True)
    return SqlCatalog("lake", uri=f"sqlite:///{folder}/catalog.db", warehouse=f"file://{folder}")


def create_table():
    """At first the table has only its key. The other columns come with the events."""
    catalog = open_catalog()
    catalog.create_namespace_if_not_exists("shop")
    catalog.create_table_if_not_exists(
        TABLE,
        schema=pa.schema({KEY: pa.int32()}),
        # A commit must fail if the table has changed since the sink read its position. By default, pyiceberg would
        # repeat the commit on top of the newer table:
        # 1. Sink A reads the insert of row 5, and is paused before it commits.
        # 2. Sink B takes over, and commits the insert and the later delete of row 5.
        # 3. A wakes up and commits. Row 5 is back.
        properties={"commit.retry.num-retries": "0"},
    )


def open_table():
    """The table as it is now. It does not follow the commits of others."""
    return open_catalog().load_table(TABLE)


def stored_position(table):
    """The Position that belongs to the table's rows, or None if nothing was committed yet."""
    # The snapshots come first, because a rollback of the table does not roll back its properties.
    for snapshot in ancestors_of(table.current_snapshot(), table.metadata):
        if text := snapshot.summary[POSITION_PROPERTY]:
            return Position(**json.loads(text))
    # Another program, such as a compaction, has written the newest snapshots, and ours have expired.
    if text := table.properties.get(POSITION_PROPERTY):
        return Position(**json.loads(text))
    return None


def commit(table, changes, position):
    """Stores the changes, their new columns and the position after them, or else nothing.

    Raises CommitFailedException if somebody else has written to the table since it was opened or last committed.
    """
    columns = {}
    newest_rows = {}  # By key. None stands for a deleted row.
    truncates = False
    for change in changes:
        columns |= change.columns
        if change.truncates:
            truncates = True
            newest_rows.clear()
        if change.old_key is not None:
            newest_rows[change.old_key] = None
        if change.row is not None:
            newest_rows[change.row[KEY]] = change.row

    properties = {POSITION_PROPERTY: json.dumps(asdict(position))}
    with table.transaction() as transaction:
        with transaction.update_schema() as update:
            update.union_by_name(pa.schema(columns))
        transaction.delete(AlwaysTrue() if truncates else In(KEY, newest_rows.keys()))
        rows = [row for row in newest_rows.values() if row]
        schema = transaction.table_metadata.schema().as_arrow()
        # This makes a snapshot even without rows, so that every commit conflicts with that of another sink.
        transaction.append(pa.Table.from_pylist(rows, schema), snapshot_properties=properties)
        transaction.set_properties(properties)


if __name__ == "__main__":
    create_table()
