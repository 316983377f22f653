"""Writes built_in_files.h: the declarations of the files that clients import without registering them.

Needs `pip install 'confluent-kafka[protobuf]'`, which brings all of them as generated modules.
"""

import base64
import importlib
import importlib.metadata
import pathlib
import pkgutil
import textwrap

from google.protobuf.descriptor_pb2 import FileDescriptorProto

WELL_KNOWN = (
    "any api compiler.plugin descriptor duration empty field_mask source_context struct timestamp type wrappers"
)
CONFLUENT = "meta type.decimal type.variant types.decimal"
DISTRIBUTIONS = ["protobuf", "googleapis-common-protos", "confluent-kafka"]


def modules():
    yield from (f"google.protobuf.{name}_pb2" for name in WELL_KNOWN.split())
    yield from (f"google.type.{m.name}" for m in pkgutil.iter_modules(importlib.import_module("google.type").__path__))
    yield from (f"confluent_kafka.schema_registry.confluent.{name}_pb2" for name in CONFLUENT.split())


def strip(declaration):
    """Removes default JSON names, and the options that only matter to code generators."""
    for field, value in declaration.ListFields():
        if field.name == "options":
            if not any(getattr(value, name, False) for name in ("map_entry", "packed", "allow_alias")):
                declaration.ClearField("options")
        elif field.name == "json_name":
            declaration.ClearField("json_name")
        elif field.message_type and field.is_repeated:
            for member in value:
                strip(member)


versions = ", ".join(f"{name} {importlib.metadata.version(name)}" for name in DISTRIBUTIONS)
lines = ["// Written by built_in_files.py; do not edit. Names, and FileDescriptorProtos in base64."]
lines.append(f"// From {versions}.")
for module in modules():
    file = FileDescriptorProto.FromString(importlib.import_module(module).DESCRIPTOR.serialized_pb)
    strip(file)
    lines.append(f'{{"{file.name}",')
    lines += [f' "{part}"' for part in textwrap.wrap(base64.b64encode(file.SerializeToString()).decode(), 115)]
    lines[-1] += "},"
pathlib.Path(__file__).with_suffix(".h").write_text("\n".join(lines) + "\n")
