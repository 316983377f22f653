"""Which fields each message has: according to our `Protocol/*/*.message`, or to the JSON files in Kafka's jars."""

import json
import re
import zipfile
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from testkit.paths import ROOT

# The formats of the module `struct`, by type.
NUMBERS = {
    "bool": ">?",
    "int8": ">b",
    "int16": ">h",
    "uint16": ">H",
    "int32": ">i",
    "uint32": ">I",
    "int64": ">q",
    "float64": ">d",
}
ZERO_VALUES = dict.fromkeys(NUMBERS, 0) | {
    "bool": False,
    "float64": 0.0,
    "string": "",
    "bytes": b"",
    "records": b"",
    "uuid": bytes(16),
}
MAX_VERSION = 32767
# The first has requests, responses and headers. The others have the records of the internal topics.
KAFKA_JARS = ("clients", "group-coordinator", "share-coordinator", "transaction-coordinator")


class Versions(NamedTuple):
    """A range of versions that includes both ends."""

    first: int
    last: int

    @classmethod
    def parse(cls, text):
        """Reads `3+`, `1-4`, `7` or `none`."""
        if text == "none":
            return NO_VERSIONS
        if text.endswith("+"):
            return cls(int(text[:-1]), MAX_VERSION)
        first, _, last = text.partition("-")
        return cls(int(first), int(last or first))

    def __contains__(self, version):
        return self.first <= version <= self.last

    def each(self):
        return range(self.first, self.last + 1)


ALL_VERSIONS = Versions(0, MAX_VERSION)
NO_VERSIONS = Versions(MAX_VERSION + 1, MAX_VERSION)


@dataclass
class Field:
    """One field of a structure. For an array, `type` and `structure` describe its elements."""

    name: str
    type: str
    is_array: bool
    versions: Versions = ALL_VERSIONS
    nullable: Versions = NO_VERSIONS
    tag: int | None = None
    # Its length has a fixed width in flexible versions too.
    is_classic: bool = False
    default: object = None
    structure: "Structure | None" = None
    # Kafka's `entityType`, such as "brokerId".
    entity: str | None = None

    def zero_value(self):
        return [] if self.is_array else ZERO_VALUES.get(self.type, {})

    def parse_default(self, text):
        if text is None:
            return self.zero_value()
        if text == "null":
            return None
        if self.type == "bool":
            return text == "true"
        if self.type == "float64":
            return float(text)
        return int(text, 0) if self.type in NUMBERS else text


class Structure:
    """Fields in the order of their definition."""

    def __init__(self, fields):
        self.fields = fields
        self.by_name = {field.name: field for field in fields}
        self._layouts = {}

    def fields_in(self, version):
        return [field for field in self.fields if version in field.versions]

    def layout(self, version):
        """The untagged fields of a version in their order, and its tagged fields in the order of their tags."""
        if version not in self._layouts:
            untagged = [field for field in self.fields_in(version) if field.tag is None]
            tagged = [field for field in self.fields_in(version) if field.tag is not None]
            self._layouts[version] = untagged, sorted(tagged, key=lambda field: field.tag)
        return self._layouts[version]


@dataclass
class Message:
    """A request, response, header or record. `key` is the API's key, or the record's type."""

    name: str
    key: int | None
    versions: Versions
    flexible: Versions
    structure: Structure
    # These two are read only from Kafka's definitions.
    listeners: tuple = ()
    is_newest_unstable: bool = False

    @property
    def api(self):
        return self.name.removesuffix("Request").removesuffix("Response")


def own_messages():
    """The requests, responses and headers in the folder `Protocol`. Field names begin with a small letter."""
    paths = sorted((ROOT / "Protocol").glob("*/*.message"), key=lambda path: path.name)
    return [message for path in paths for message in _parse_file(path.read_text())]


def _parse_file(text):
    lines = filter(None, (line.split("#")[0].split() for line in text.splitlines()))
    key = api = None
    for kind, *words in lines:
        if kind == "api":
            key = int(words[0])
            api = words[1]
        elif kind in ("request", "response", "data"):
            name = words.pop(0) if kind == "data" else api + kind.capitalize()
            flexible = Versions.parse(words[words.index("flexible") + 1]) if "flexible" in words else NO_VERSIONS
            structures = {}
            body = _parse_structure(lines, structures)
            # A field can name a structure that is defined further down.
            for structure in (body, *structures.values()):
                for field in structure.fields:
                    field.structure = structures.get(field.type)
            yield Message(name, key, Versions.parse(words[0]), flexible, body)


def _parse_structure(lines, structures):
    """Reads up to the closing brace, and adds the nested structures to `structures`."""
    fields = []
    while (words := next(lines)) != ["}"]:
        if words[0] != "struct":
            fields.append(_parse_field(words))
        if words[-1] == "{":
            structures[words[1].strip("[]?")] = _parse_structure(lines, structures)
    return Structure(fields)


def _parse_field(words):
    name, kind, *options = words
    field = Field(name.rstrip(":"), kind.strip("[]?"), is_array=kind.startswith("["))
    if kind.endswith("?"):
        field.nullable = ALL_VERSIONS
    default = None
    while options:
        word = options.pop(0)
        if word == "=":
            default = options.pop(0)
        elif word == "nullable":
            field.nullable = Versions.parse(options.pop(0))
        elif word == "tag":
            field.tag = int(options.pop(0))
        elif word == "classic":
            field.is_classic = True
        elif word[0].isdigit():
            field.versions = Versions.parse(word)
    # A flag is off unless a test sets it. Otherwise a Metadata request would create the topics that it names.
    field.default = False if field.type == "bool" else field.parse_default(default)
    return field


def kafka_files(home, jar):
    """The texts of the definitions in one of `KAFKA_JARS`, by file name. Raises FileNotFoundError without the jar."""
    path = next(Path(home, "libs").glob(f"kafka-{jar}-[0-9]*.jar"), None)
    if path is None:
        raise FileNotFoundError(f"there is no kafka-{jar}-*.jar in {home}/libs")
    with zipfile.ZipFile(path) as archive:
        names = [name for name in archive.namelist() if re.fullmatch(r"common/message/\w+\.json", name)]
        return {Path(name).name: archive.read(name).decode() for name in sorted(names)}


def kafka_messages(home, jar="clients"):
    """The messages in a jar of the Apache Kafka in `home`. Field names begin with a capital letter."""
    return [_kafka_message(text) for text in kafka_files(home, jar).values()]


def _kafka_message(text):
    # Unlike JSON, these files have comments and trailing commas.
    text = re.sub(r'^\s*//.*$|//[^"\n]*$', "", text, flags=re.MULTILINE)
    spec = json.loads(re.sub(r",(\s*[}\]])", r"\1", text))
    common = {each["name"]: each["fields"] for each in spec.get("commonStructs", [])}
    return Message(
        name=spec["name"],
        key=spec.get("apiKey"),
        versions=Versions.parse(spec["validVersions"]),
        flexible=Versions.parse(spec.get("flexibleVersions", "none")),
        structure=Structure([_kafka_field(each, common) for each in spec.get("fields", [])]),
        listeners=tuple(spec.get("listeners", ())),
        is_newest_unstable=spec.get("latestVersionUnstable", False),
    )


def _kafka_field(spec, common):
    field = Field(
        name=spec["name"][0].upper() + spec["name"][1:],
        type=spec["type"].removeprefix("[]"),
        is_array=spec["type"].startswith("[]"),
        versions=Versions.parse(spec.get("versions", "none")),
        nullable=Versions.parse(spec.get("nullableVersions", "none")),
        tag=spec.get("tag"),
        is_classic=spec.get("flexibleVersions") == "none",
        entity=spec.get("entityType"),
    )
    if field.type not in ZERO_VALUES:
        members = spec["fields"] if "fields" in spec else common[field.type]
        field.structure = Structure([_kafka_field(each, common) for each in members])
    if "default" in spec:
        default = spec["default"]
        field.default = field.parse_default(default if isinstance(default, str) else json.dumps(default))
    elif field.type != "records":
        field.default = field.zero_value()
    return field
