"""The codec with Kafka's own definitions, so that a mistake in Martlet's cannot hide on both sides of a comparison.

It follows the conventions of Kafka's Java code: a UUID is 22 characters of base64, and a tagged field that is absent is
the same as one with its default. `python3 -m Conformance.schema FOLDER` unpacks the definitions for the Swift tests.
"""

import base64
import functools
import os
import random
import sys
from pathlib import Path

from testkit import definitions
from testkit.codec import AnyTextDecoder, Codec, Encoder

ZERO_UUID = "A" * 22


def uuid_text(content):
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def new_uuid(rng=random):
    """A random id of version 4, without a dash in its text."""
    while True:
        content = bytearray(rng.getrandbits(8) for _ in range(16))
        content[6] = content[6] & 0x0F | 0x40
        content[8] = content[8] & 0x3F | 0x80
        text = uuid_text(content)
        if "-" not in text:
            return text


def default_value(field, version):
    if field.default is None:
        return None
    if field.is_array:
        return []
    if field.structure:
        return {member.name: default_value(member, version) for member in field.structure.fields_in(version)}
    return ZERO_UUID if field.type == "uuid" else field.default


class KafkaEncoder(Encoder):
    """Also raises ValueError for a misspelt field name."""

    def write_structure(self, structure, values):
        if unknown := values.keys() - structure.by_name.keys() - {"_tags"}:
            raise ValueError(f"no such fields: {sorted(unknown)}; known: {sorted(structure.by_name)}")
        super().write_structure(structure, values)

    def write_tagged_fields(self, fields, values):
        given = [field for field in fields if field.name in values and not self.is_default(field, values[field.name])]
        super().write_tagged_fields(given, values)

    def is_default(self, field, value):
        default = default_value(field, self.version)
        if isinstance(default, dict) and isinstance(value, dict):
            return default | value == default
        return value == default

    def write_element(self, field, value):
        if field.type == "uuid" and isinstance(value, str):
            value = base64.urlsafe_b64decode(value + "==")
        super().write_element(field, value)


class KafkaDecoder(AnyTextDecoder):
    def read_tagged_fields(self, fields):
        defaults = {field.name: default_value(field, self.version) for field in fields}
        return defaults | super().read_tagged_fields(fields)

    def read_element(self, field):
        value = super().read_element(field)
        return uuid_text(value) if field.type == "uuid" else value


def kafka_home():
    home = os.environ.get("KAFKA_HOME")
    if not home:
        sys.exit("KAFKA_HOME is not set: it names a folder of Apache Kafka 4.3, whose jars define the messages")
    return home


@functools.cache
def codec():
    return Codec(definitions.kafka_messages(kafka_home()), KafkaEncoder, KafkaDecoder)


def unpack_definitions(folder):
    files = {}
    for jar in definitions.KAFKA_JARS:
        files |= definitions.kafka_files(kafka_home(), jar)
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name).write_text(text)


if __name__ == "__main__":
    unpack_definitions(Path(sys.argv[1]))
