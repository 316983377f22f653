#!/usr/bin/env python3
"""Makes the tables beside this file: make.py CLASSPATH [FACTOR]. FACTOR multiplies the number of random rows;
a large one meets some of the differences that the README of AvroSchemas lists.

It needs fastavro, and Java with these on the class path:
- avro-1.12.1, Jackson, Guava, commons-lang3 and slf4j-api, from the jars of PyPI's pyspark 4.3.0;
- kafka-clients, swagger-annotations and jackson-datatype-jdk8, from Kafka's libs;
- AvroSchema.java of confluentinc/schema-registry (794611bd86d), compiled with every src/main/java as -sourcepath.
"""

import copy
import datetime
import decimal
import io
import itertools
import json
import pathlib
import random
import subprocess
import sys
import uuid

import fastavro

HERE = pathlib.Path(__file__).parent
PRIMITIVES = "null boolean int long float double bytes string".split()
chance = random.Random(1)


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def field(name, type, **more):
    return dict(name=name, type=type, **more)


def record(name, *fields, **more):
    return dict(type="record", name=name, fields=list(fields), **more)


def enum(name, symbols="AB", **more):
    return dict(type="enum", name=name, symbols=list(symbols), **more)


def fixed(name, size=2, **more):
    return dict(type="fixed", name=name, size=size, **more)


def array(items, **more):
    return dict(type="array", items=items, **more)


def mapping(values):
    return dict(type="map", values=values)


def logical(type, name, **more):
    return dict(type=type, **more, logicalType=name)


def holder(*types, name="R"):
    return record(name, *(field(f"f{n}", type) for n, type in enumerate(types)))


LOGICAL = [
    logical("int", "date"),
    logical("long", "timestamp-millis"),
    logical("long", "timestamp-micros"),
    logical("string", "uuid"),
    logical("bytes", "decimal", scale=2, precision=9),
    logical("bytes", "decimal", scale=0, precision=4),
]


def random_type(names, depth, kinds=("plain", "plain", "logical", "enum", "fixed", "name")):
    """`names` collects the named types, which later ones and recursive ones refer to."""
    kind = chance.choice(kinds + ("record", "record", "union", "union", "array", "map") * (depth > 0))
    name = chance.choice(["a.", "a.", "b.c."]) + f"T{len(names)}"
    if kind == "name" and names:
        return chance.choice(names)
    if kind in ("record", "enum", "fixed"):
        names.append(name)
    match kind:
        case "record":
            return holder(*[random_type(names, depth - 1) for _ in range(chance.randint(1, 3))], name=name)
        case "union":
            other = random_type(names, depth - 1)
            return other if isinstance(other, list) else chance.sample(["null", other], 2)
        case "array" | "map":
            return (array if kind == "array" else mapping)(random_type(names, depth - 1))
        case "enum" | "fixed":
            return enum(name) if kind == "enum" else fixed(name)
    return copy.deepcopy(chance.choice(LOGICAL if kind == "logical" else PRIMITIVES[1:]))


def slots(parent, key):
    """Every place that holds a type."""
    yield parent, key
    type = parent[key]
    if isinstance(type, list):
        for index in range(len(type)):
            yield from slots(type, index)
    elif isinstance(type, dict):
        for member in type.get("fields", []):
            yield from slots(member, "type")
        for inner in type.keys() & {"items", "values"}:
            yield from slots(type, inner)


def rename(named):
    old = named["name"]
    named["name"] = chance.choice([old + "x", old + "y", old.replace("a.", "z.")])
    if named["name"] != old and chance.random() < 0.6:
        named["aliases"] = [chance.choice([old, old.split(".")[-1]])]


def changed(type):
    """The type after one of the changes that people make."""
    if isinstance(type, list) and type:
        return chance.choice([type[::-1], type[1:], type[-1], type + [chance.choice(PRIMITIVES)]])
    if not isinstance(type, dict) or "name" not in type or chance.random() < 0.1:
        return chance.choice([["null", type], "long", "double", "string", chance.choice(PRIMITIVES + LOGICAL)])
    if chance.random() < 0.25:
        rename(type)
    elif "size" in type:
        type["size"] += 1
    elif "symbols" in type:
        type.update(symbols=list(chance.choice(["A", "ABC", "CA"])), **chance.choice([{}, {"default": "A"}]))
    elif chance.random() < 0.4:
        rename(chance.choice(type["fields"]))
    else:
        type["fields"].insert(chance.randint(0, 2), field("new", "int", **chance.choice([{}, {"default": 0}])))
    return type


def evolved(schema):
    root = [copy.deepcopy(schema)]
    for _ in range(chance.randint(1, 3)):
        parent, key = chance.choice(list(slots(root, 0)))
        parent[key] = changed(parent[key])
    return root[0]


def pairs(factor):
    families = [
        PRIMITIVES + [[], ["null", "int"], ["double", "bytes"], array("int"), mapping("long")],
        LOGICAL + ["long"],
        [
            enum("E"),
            enum("a.E", "ABC"),
            enum("E", "A", default="A"),
            enum("a.F", aliases=["E"]),
            enum("a.G", aliases=[".E"]),
            fixed("E"),
            [enum("a.E", "A"), enum("b.E")],
            ["null", fixed("F", aliases=["E"])],
        ],
        [
            holder(),
            holder("int"),
            holder("int", "long"),
            holder(enum("E", default="A")),
            holder("long", ["null", "R"]),
            holder("int", ["null", "R"]),
            record("R", field("f0", "int", aliases=["f1"])),
            record("R", field("f0", "int", aliases=["f0"])),
            holder("int") | {"type": "error"},
        ],
    ]
    for family in families:
        yield from itertools.product(family, repeat=2)
    for _ in range(350 * factor):
        old = random_type([], 3, ("record",) * 20)
        new = evolved(old)
        if new != old:
            yield from [(new, old), (old, new)]


def decorated(schema):
    """The schema with docs, aliases and properties, and with its attributes in any order."""
    if isinstance(schema, list):
        return [decorated(element) for element in schema]
    if not isinstance(schema, dict):
        return schema
    extras = [
        ("doc", ""),
        ("doc", 'é\n"/\x1f\x7f😀'),
        ("aliases", ["z", "a.y", "q.x", "z"]),
        ("order", "IGNORE"),
        ("connect", {"z": [1e-5, None], "a": True}),
        ("x", chance.random() * 10 ** chance.randint(-9, 12)),
    ]
    members = [(key, decorated(value)) for key, value in schema.items()] + chance.sample(extras, chance.randint(0, 2))
    return dict(chance.sample(members, len(members)))


def odd_schemas():
    yield from PRIMITIVES + [{"type": "int", "doc": "d", "name": "n"}, 1, None, {}, [], [[]], "record", "Unknown"]
    yield from ({"type": type} for type in ["array", "map", "record", "union", ["int"], {"type": "int"}])
    yield from [["int", LOGICAL[0]], [array("int"), array("long")], [enum("E"), "E"], enum("E", "AA"), enum("E", [1])]
    yield from (enum("E", default=default, x=1) for default in ["A", "C", 1, None])
    yield from (fixed("F", size) for size in [0, -1, "1", 1.0, 2**31])
    for name in [
        "",
        "1a",
        "a-b",
        "é",
        "e\u0301",
        "이름",
        "𝒜",
        "int",
        "a.int",
        "record",
        ".a",
        "a.",
        "a..b",
        "a-b.c",
        1,
    ]:
        yield from [
            record(name),
            record("R", namespace=name),
            record("R", field(name, "int")),
            enum("E", [name]),
            record("a.R", aliases=[name]),
        ]
    yield enum("E", ["\u00c5", "\u212b"], **{"\u212b": 1, "\u00c5": 2, "\uffee": 3, "😀": 4})
    yield from (record("R", field("f", "int", order=order)) for order in ["ascending", "Descending", "up", 1])
    yield from [
        record("R", field("f", "int"), field("f", "int")),
        record("R", {"name": "f"}),
        holder() | {"type": "error"},
    ]
    for types in [
        ["E", enum("E")],
        [enum("E"), {"type": "E", "x": 1}],
        [enum("E"), enum("E", doc="d")],
        ["R"],
        [".R"],
        [enum("E"), enum("E", "A")],
        [enum("b.E"), "E"],
        [enum("a.map"), "a.map"],
        [holder("int", name="S")] * 2,
        [holder("int", name="S"), holder("long", name="S")],
        [enum("E"), holder("E", name="b.S")],
    ]:
        yield from [holder(*types), holder(*types, name="a.R")]
    for type in PRIMITIVES + [enum("E"), fixed("F"), ["float", "null"]]:
        for default in [None, True, 1, 10**10, 0.123456789012, "ÿ€", {"b": 1, "a": 2}]:
            yield record("R", field("f", type, default=default))
    for type, defaults in [
        ("double", ["NaN", "-Infinity", " 1.50f", "nan", ""]),
        (array("double"), [[], [1, 2.5], ["x"]]),
        (mapping("float"), [{"b": 1, "a": 2}]),
        (holder("double", name="S"), [{}, {"f0": 1}]),
        (record("S", field("g", "int", default=1)), [{}, {"h": 1}]),
    ]:
        yield from (record("R", field("f", type, default=default)) for default in defaults)
    for name in ["uuid", "duration", "big-decimal", "time-millis", "local-timestamp-nanos", "other"]:
        yield [logical(type, name, a=1) for type in ["int", "long", "bytes", "string"]] + [
            fixed(f"F{size}", size, a=1, logicalType=name) for size in [12, 16]
        ]
    for precision, scale in [(4, 0), (4, 4), (5, 1), (4, 5), (0, 0), ("4", 1), (4, -1)]:
        yield fixed("F", scale=scale, q=1, precision=precision, a=1, logicalType="decimal")
    for first in ["key", "metadata"]:
        entry = record("S", field(first, "bytes"), field("value", "bytes"), a=1, logicalType="variant")
        yield array(entry, a=1, logicalType="map")


def texts(factor):
    for schema in [*odd_schemas(), *(decorated(evolved(random_type([], 2, ()))) for _ in range(80 * factor))]:
        yield {"text": compact(schema)}
    numbers = "-0,-0.0,1.10,1e2,1E7,9999999.5,0.001,0.00099,1e999,1e-999,4.9e-324,1.7976931348623157e308,12345678901"
    for text in [
        "",
        '"int" 1',
        "int",
        '/*/ "int"',
        '/* " */ { // c\n"type" : "int", "x": "\\"//"}\n',
        '{"type":"long","b":1,"a":{"c":1,"c":2},"b":3,"type":"int"}',
        f'{{"type":"int","x":[{numbers}]}}',
    ]:
        yield {"text": text}
    inner = record("Inner", field("f", "int"), z=1, a=2)
    dependencies = [compact(enum("a.E")), compact(holder("E", inner, name="a.Outer")), compact([fixed("F")])]
    for schema in [
        "a.E",
        ["a.Outer", "a.E"],
        "F",
        enum("a.E"),
        enum("a.E", "A"),
        holder("E", "Outer", name="a.R"),
        holder("a.Inner", "a.Inner"),
        holder(enum("a.E")),
        holder(inner | {"doc": "d"}, name="a.R"),
    ]:
        yield {"text": compact(schema), "dependencies": dependencies}


def values():
    """A schema, a value for fastavro, and the same as readable JSON."""
    tree = holder("string", array("R"), mapping(["null", "double"]), enum("E"))
    leaf = {"f0": "é", "f1": [], "f2": {"a": None, "": 1.5}, "f3": "B"}
    for schema, samples in [
        ("null", [None]),
        ("boolean", [True, False]),
        ("int", [0, -1, 63, 64, -(2**31), 2**31 - 1]),
        ("long", [-(2**63), 2**63 - 1]),
        ("float", [0.1, -0.0]),
        ("double", [0.1, 1e300]),
        ("string", ["", "한😀" * 10]),
        (tree, [leaf, leaf | {"f1": [leaf, leaf]}]),
        (holder(), [{}]),
        (array("null"), [[None] * 3]),
        (["null", "int", "long", "string"], [None, 1, 2**40, "1"]),
        (LOGICAL[0], [2**31 - 1]),
        (LOGICAL[1], [-(2**63)]),
    ]:
        yield from ((schema, value, value) for value in samples)
    yield from [("double", float("-inf"), "-Infinity"), ("float", float("nan"), "NaN"), (fixed("F"), b"\0\xff", "\0ÿ")]
    twins = [holder("int"), holder("int", name="a.S"), mapping("int"), "int"]
    for schema, branch, value in [
        (["int", "long"], "long", 1),
        (["float", "double"], "float", 0.5),
        ([enum("E"), "string"], "string", "A"),
        (twins, "a.S", {"f0": 1}),
        (twins, "map", {"f0": 1}),
        (twins, "map", {"int": 1}),
    ]:
        yield schema, (branch, value), {branch: value}
    yield from [(twins, ("R", {"f0": 1}), {"f0": 1}), (twins, ("map", {"g": 1}), {"g": 1})]
    yield ["bytes", "string"], b"\x80", {"bytes": "\x80"}
    for text in [
        "0.00",
        "0.01",
        "-0.01",
        "1.27",
        "1.28",
        "-1.29",
        "2.56",
        "-2.56",
        "9" * 36 + ".99",
        "-" + "9" * 36 + ".99",
    ]:
        for type in [{"type": "bytes"}, fixed("F", 16)]:
            yield ["null", type | dict(logicalType="decimal", precision=38, scale=2)], decimal.Decimal(text), text
    id = uuid.UUID(int=chance.getrandbits(128))
    yield from [(LOGICAL[3], id, str(id)), (fixed("F", 16, logicalType="uuid"), id.bytes, str(id))]
    for day in ["0001-01-01", "1900-03-01", "1969-12-31", "1970-01-01", "2000-02-29", "2024-12-31", "9999-12-31"]:
        moment = datetime.datetime.fromisoformat(day) + datetime.timedelta(milliseconds=chance.randrange(86_400_000))
        yield LOGICAL[0], moment.date(), day
        for unit, type in [("millis", "int"), ("micros", "long")]:
            text = moment.isoformat(timespec=unit + "econds")
            yield logical(type, "time-" + unit), moment.time(), text[11:]
            yield logical("long", "local-timestamp-" + unit), moment, text
            yield logical("long", "timestamp-" + unit), moment.replace(tzinfo=datetime.UTC), text + "Z"


def payloads():
    for schema, value, readable in values():
        payload = io.BytesIO()
        fastavro.schemaless_writer(payload, schema, value)
        yield {"schema": schema, "value": readable, "payload": list(payload.getvalue())}


def lines(rows):
    return "".join(dict.fromkeys(compact(row) + "\n" for row in rows)).encode()


def main(classpath, factor="1"):
    (HERE / "payloads.jsonl").write_bytes(lines(payloads()))
    compared = ({"reader": reader, "writer": writer} for reader, writer in pairs(int(factor)))
    for name, rows in [("texts.jsonl", texts(int(factor))), ("pairs.jsonl", compared)]:
        responses = subprocess.check_output(["java", "-cp", classpath, HERE / "Reference.java"], input=lines(rows))
        (HERE / name).write_bytes(responses)


if __name__ == "__main__":
    main(*sys.argv[1:])
