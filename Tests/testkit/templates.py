"""Requests that are all zeros, except for the fields in whose place a test puts bytes of its own.

A field is named by its path, such as ("topics", "name"). Each array on that path gets one element.
"""

import struct

from testkit.codec import Encoder, Verbatim, sized, unsigned_varint
from testkit.definitions import ZERO_VALUES
from testkit.wire import CODEC


class RequestTemplate:
    """The request of one API."""

    def __init__(self, message):
        self.message = message
        self.key = message.key
        self.name = message.api
        self.versions = message.versions
        self.flexible_from = message.flexible.first

    def is_flexible(self, version):
        return version in self.message.flexible

    def header(self, version, tags=b"\0"):
        """The header. In a flexible version `tags` is written in place of its tagged fields."""
        header = CODEC.request_header(self.name, version, correlation_id=1, client_id="")
        return header[:-1] + tags if self.is_flexible(version) else header

    def frame(self, version, replacing=None):
        """A request with its length. `replacing` has bytes by paths."""
        values = _structure_values(self.message.structure, version, replacing or {}, ())
        return sized(self.header(version) + CODEC.encode(self.message.name, version, values))

    def element(self, field, version, replacing=None, path=()):
        """The bytes of one element of the array `field`, which is at `path`."""
        encoder = Encoder(self.message, version)
        encoder.write_element(field, _element_value(field, version, replacing or {}, path))
        return bytes(encoder.content)

    def fields(self, version, is_wanted, structure=None, path=()):
        """Yields the path and the definition of each wanted field, at any depth."""
        for field in (structure or self.message.structure).fields_in(version):
            if is_wanted(field):
                yield (*path, field.name), field
            if field.structure:
                yield from self.fields(version, is_wanted, field.structure, (*path, field.name))


def _structure_values(structure, version, replacing, parent):
    values = {}
    for field in structure.fields_in(version):
        path = (*parent, field.name)
        if path in replacing:
            values[field.name] = Verbatim(replacing[path])
        elif any(replaced[: len(path)] == path for replaced in replacing):
            element = _element_value(field, version, replacing, path)
            values[field.name] = [element] if field.is_array else element
        elif field.tag is not None:
            continue
        elif field.is_array:
            values[field.name] = []
        elif field.structure and version in field.nullable:
            values[field.name] = None
        else:
            values[field.name] = _element_value(field, version, replacing, path)
    return values


def _element_value(field, version, replacing, path):
    return _structure_values(field.structure, version, replacing, path) if field.structure else ZERO_VALUES[field.type]


def count(number, compact):
    """The count of an array, which need not be true."""
    return unsigned_varint(number + 1) if compact else struct.pack(">i", number)


# By the key of the API.
REQUESTS = {message.key: RequestTemplate(message) for message in CODEC.requests.values()}
