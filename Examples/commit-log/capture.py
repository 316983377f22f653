"""Writes the rows of the shop's database to the topic, and then every change, in the order of the commits."""

import os
import sys
from contextlib import closing, suppress

import psycopg2
from psycopg2 import extensions, sql
from psycopg2.extras import LogicalReplicationConnection, StopReplication

from pgoutput import Message
from topic import Writer

SLOT = "martlet"
PUBLICATION = "shop"


def connect(factory=None):
    return closing(psycopg2.connect(os.environ["SHOP"], connection_factory=factory, client_encoding="UTF8"))


def query(connection, statement, *arguments):
    with connection.cursor() as cursor:
        cursor.execute(statement, arguments)
        return cursor.fetchall()


def read_table(connection, oid, table):
    """Yields each row with the types of its columns. Values are text, as pgoutput sends them."""
    columns = query(
        connection,
        """SELECT attname, format_type(atttypid, atttypmod), atttypid FROM pg_attribute
        WHERE attrelid = %s AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attnum""",
        oid,
    )
    names, type_names, type_oids = zip(*columns)
    with connection.cursor("rows") as cursor:
        extensions.register_type(extensions.new_type(type_oids, "TEXT", lambda text, _: text), cursor)
        selection = sql.SQL(", ").join(map(sql.Identifier, names))
        cursor.execute(sql.SQL("SELECT {} FROM {}").format(selection, sql.Identifier(table)))
        for values in cursor:
            yield dict(zip(names, values)), dict(zip(names, type_names))


class Capture:
    def __init__(self, database):
        self.database, self.writer, self.tables = database, Writer(), {}

    def run(self):
        while True:
            match query(self.database, "SELECT wal_status FROM pg_replication_slots WHERE slot_name = %s", SLOT):
                case []:
                    self.copy()
                case [("lost",)]:
                    self.drop_slot("the slot was cut off")
                case _:
                    self.stream_until_schema_change()
                    self.drop_slot("the schema has changed")

    def drop_slot(self, reason):
        print(f"{reason}: a new copy is needed")
        with connect(LogicalReplicationConnection) as replication:
            replication.cursor().execute(f"DROP_REPLICATION_SLOT {SLOT} WAIT")

    def copy(self):
        """Makes the topic equal to a snapshot, and leaves a slot that begins exactly behind that snapshot."""
        stale, count = self.writer.live_keys(), 0
        with connect(LogicalReplicationConnection) as replication, connect() as reader:
            # The slot is temporary until the broker has all rows, so that a copy that is interrupted starts again.
            draft = f"{SLOT}_{replication.info.backend_pid}"
            [(_, _, snapshot, _)] = query(replication, f"CREATE_REPLICATION_SLOT {draft} TEMPORARY LOGICAL pgoutput")
            reader.set_session(isolation_level="REPEATABLE READ", readonly=True)
            reader.cursor().execute("SET TRANSACTION SNAPSHOT %s", [snapshot])
            for oid, table in query(
                reader,
                """SELECT quote_ident(tablename)::regclass::oid, tablename
                    FROM pg_publication_tables WHERE pubname = %s ORDER BY tablename""",
                PUBLICATION,
            ):
                for row, types in read_table(reader, oid, table):
                    self.writer.put(table, row, types)
                    stale.discard((table, row["id"]))
                    count += 1
            for table, id in sorted(stale):
                self.writer.delete(table, id)
            self.writer.flush()
            query(self.database, "SELECT pg_copy_logical_replication_slot(%s, %s, false)", draft, SLOT)
        print(f"copied {count} rows, and deleted {len(stale)} that only the topic had")

    def stream_until_schema_change(self):
        with connect(LogicalReplicationConnection) as replication, suppress(StopReplication):
            cursor = replication.cursor()
            options = {"proto_version": "1", "publication_names": PUBLICATION, "messages": "true"}
            cursor.start_replication(SLOT, options=options, status_interval=1)
            print("following the database")
            cursor.consume_stream(self.handle)

    def handle(self, received):
        message = Message(received.payload)
        match message.read(1):
            case b"R":  # Relation: it comes before a table's first change.
                oid, table, columns = message.relation()
                self.tables[oid] = (
                    table,
                    {
                        name: query(self.database, "SELECT format_type(%s, %s)", *type)[0][0]
                        for name, type in columns.items()
                    },
                )
            case b"I" | b"U" | b"D":  # Insert, Update, Delete
                table, types = self.tables[message.integer(4)]
                old, new = message.old_and_new_row(types)
                if old and (not new or new["id"] != old["id"]):
                    self.writer.delete(table, old["id"])
                if new:
                    self.writer.put(table, new, types)
            case b"T":  # Truncate: it names no rows, and the database no longer knows them.
                truncated = {self.tables[oid][0] for oid in message.truncated_oids()}
                for table, id in sorted(self.writer.live_keys()):
                    if table in truncated:
                        self.writer.delete(table, id)
            case b"M" if message.prefix() == "schema change":
                raise StopReplication
            case b"C":  # Commit: PostgreSQL may forget what is confirmed, so the broker has to have it first.
                self.writer.flush()
                received.cursor.send_feedback(flush_lsn=received.data_start, force=True)


try:
    with connect() as database:
        database.autocommit = True
        Capture(database).run()
except psycopg2.Error as error:
    sys.exit(f"PostgreSQL: {error}".splitlines()[0])
