"""Reads version 1 of https://www.postgresql.org/docs/15/protocol-logicalrep-message-formats.html."""

import io


class Message(io.BytesIO):
    def integer(self, size):
        return int.from_bytes(self.read(size), "big")

    def string(self):
        return b"".join(iter(lambda: self.read(1), b"\0")).decode()

    def row(self, columns, old=None):
        """TupleData, as PostgreSQL's text for each column."""
        row = {}
        for column, _ in zip(columns, range(self.integer(2)), strict=True):
            match self.read(1):
                case b"t":
                    row[column] = self.read(self.integer(4)).decode()
                case b"n":
                    row[column] = None
                case b"u":  # A large value that did not change is left out of the new row.
                    row[column] = old[column]
        return row

    def old_and_new_row(self, columns):
        """The rest of an Insert, Update or Delete. An insert has no old row, and a delete has no new one."""
        old = new = None
        while kind := self.read(1):
            if kind == b"N":
                new = self.row(columns, old)
            else:
                old = self.row(columns)
        return old, new

    def relation(self):
        """The table's oid and name, and the oid and modifier of each column's type."""
        oid, _schema, name, identity = self.integer(4), self.string(), self.string(), self.read(1)
        if identity != b"f":
            raise ValueError(f"{name} needs REPLICA IDENTITY FULL")
        columns = {}
        for _ in range(self.integer(2)):
            _flags, column = self.read(1), self.string()
            columns[column] = self.integer(4), int.from_bytes(self.read(4), "big", signed=True)
        return oid, name, columns

    def truncated_oids(self):
        count, _options = self.integer(4), self.read(1)
        return [self.integer(4) for _ in range(count)]

    def prefix(self):
        """The prefix that was given to pg_logical_emit_message."""
        _flags, _position = self.read(1), self.integer(8)
        return self.string()
