"""Writes descriptors.jsonl: what clients send for the .proto files here. Needs protoc and `pip install protobuf`."""

import base64
import importlib
import json
import pathlib
import subprocess
import sys
import tempfile

from google.protobuf.descriptor_pb2 import FileDescriptorSet

here = pathlib.Path(__file__).resolve().parent


def indexes(messages, outer=()):
    """Counts as confluent-kafka's serializer does: with map entries."""
    for index, message in enumerate(messages):
        if not message.GetOptions().map_entry:
            yield message.full_name, (*outer, index)
            yield from indexes(message.nested_types, (*outer, index))


with tempfile.TemporaryDirectory() as folder, open(here / "descriptors.jsonl", "w") as table:
    sys.path.insert(0, folder)
    names = sorted(path.name for path in here.glob("*.proto"))
    subprocess.run(["protoc", f"--python_out={folder}", f"-o{folder}/set", *names], cwd=here, check=True)
    for file in FileDescriptorSet.FromString(pathlib.Path(folder, "set").read_bytes()).file:
        generated = importlib.import_module(file.name.replace(".proto", "_pb2")).DESCRIPTOR
        row = {
            "name": file.name,
            "python": base64.b64encode(generated.serialized_pb).decode(),
            "withJSONNames": base64.b64encode(file.SerializeToString()).decode(),
            "indexes": dict(indexes(generated.message_types_by_name.values())),
        }
        print(json.dumps(row), file=table)
