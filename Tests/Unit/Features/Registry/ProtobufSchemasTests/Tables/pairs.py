"""Writes pairs.jsonl: pairs of schemas with the rules that they break. The expectations are written by hand."""

import itertools
import json
import pathlib

KIND, SCALAR, NAMED = "FIELD_KIND_CHANGED", "FIELD_SCALAR_KIND_CHANGED", "FIELD_NAMED_TYPE_CHANGED"
LABEL, REMOVED, CHOICE = "FIELD_NUMERIC_LABEL_CHANGED", "MESSAGE_REMOVED", "ONEOF_FIELD_REMOVED"
SEVERAL, EXISTING = "MULTIPLE_FIELDS_MOVED_TO_ONEOF", "FIELD_MOVED_TO_EXISTING_ONEOF"
rows = []


def files(old, new, backward=(), forward=None, syntax=3, imports=None):
    """`backward` is what the new schema breaks as the reader. `forward`, as the writer, is the same unless given."""
    row = dict(syntax=syntax, old=old, new=new, backward=backward, forward=backward if forward is None else forward)
    rows.append(row | ({"imports": imports} if imports else {}))


def fields(old, new, *rules, **rest):
    files(f"message M {{ {old} }}", f"message M {{ {new} }}", *rules, **rest)


def types(old, new, rule=None, syntax=3):
    def text(type):
        used = {"E": " enum E { Z = 0; }", "A": " message A {}", "B": " message B {}"}
        return f"message M {{ {type} a = 1; }}" + "".join(used[name] for name in used if name in old + new)

    files(text(old), text(new), [f"{rule} M.a"] if rule else [], syntax=syntax)


FAMILIES = ["int32 int64 uint32 uint64 bool E", "sint32 sint64", "fixed32 sfixed32", "fixed64 sfixed64"]
FAMILIES = [family.split() for family in FAMILIES + ["string bytes", "float", "double"]]
for family in FAMILIES:
    for old, new in itertools.combinations(family, 2):
        types(old, new)
    types(family[-1], "A", KIND)
    types(f"optional {family[-1]}", f"repeated {family[-1]}", None if "bytes" in family else LABEL)
for old, new in itertools.combinations(FAMILIES, 2):
    types(old[0], new[-1], SCALAR)

types("A", "B", NAMED)
types("A", ".A")
types("optional A", "repeated A")
types("int32", "optional int32")
types("int32", "repeated int32")
types("optional int32", "repeated float", SCALAR)
types("optional int32", "required int32", LABEL, syntax=2)
types("required bool", "repeated bool", LABEL, syntax=2)
types("optional string", "required string", syntax=2)

types("map<int32, string>", "map<uint64, bytes>")
types("map<string, E>", "map<string, int32>")
types("map<int32, string>", "map<sint32, string>", SCALAR)
types("map<string, float>", "map<string, double>", SCALAR)
types("map<string, A>", "map<string, B>", NAMED)
types("map<string, A>", "map<string, bytes>", KIND)
types("map<string, A>", "repeated A", KIND)
types("map<string, string>", "string", KIND)
MAP = "map<bool, bool> a = 1;"
fields(MAP, "")
fields(MAP, "map<bool, bool> renamed = 1;")
fields(MAP, "repeated AEntry a = 1; message AEntry { option map_entry = true; bool key = 1; bool value = 2; }")

a, b, c = "bool a = 1;", "bool b = 2;", "bool c = 3;"
fields(a, a + b)
fields(a + b, b + a)
fields(a, "bool renamed = 1;")
fields(a, "string a = 2;")
fields(a + b, a + "reserved 2; reserved 'b';")
fields("repeated bool a = 1;", "repeated bool a = 1 [packed = false];")
fields("bool a = 536870911;", "float a = 536870911;", [f"{SCALAR} M.a"])
fields("", f"required {a}", ["REQUIRED_FIELD_ADDED M.a"], ["REQUIRED_FIELD_REMOVED M.a"], syntax=2)
fields("", f"optional {a}", syntax=2)
fields(f"optional {a}", "optional bool a = 1 [default = true];", syntax=2)
GROUP = "optional group G = 1 { optional bool a = 1; }"
fields(GROUP, GROUP.replace("bool", "float"), [f"{SCALAR} M.G.a"], syntax=2)
fields(GROUP, "optional G g = 1; message G {}", [f"{KIND} M.g"], syntax=2)


def oneof(members, name="o"):
    return f"oneof {name} {{ {members} }}"


fields(a, oneof(a))
fields(f"optional {a}", oneof(a), syntax=2)
fields(a, oneof(a + b), [], [f"{CHOICE} M.b"])
fields(a + b, oneof(a + b), [f"{SEVERAL} M.o"], [])
fields(f"optional {a} optional {b}", oneof(a + b), [f"{SEVERAL} M.o"], [])
fields(f"optional {a}", "optional bool a = 2;")
fields(a + oneof(b + c), oneof(a + b + c), [f"{EXISTING} M.o"], [])
fields(oneof(a) + b + c, oneof(a + b + c), [f"{SEVERAL} M.o"], [])
fields(oneof(a) + oneof(b, "p"), oneof(a + b), [f"{EXISTING} M.o"], [])
fields(oneof(a + b) + oneof(c, "p"), oneof(a) + oneof(b + c, "p"), [f"{EXISTING} M.p"], [f"{EXISTING} M.o"])
fields(oneof(a + b), oneof(a + b, "p"))
fields(oneof(a + b), "")
fields(oneof(a + b), oneof(a) + "reserved 2;", [f"{CHOICE} M.b"], [])
fields(oneof(a), oneof(b), [f"{CHOICE} M.a"], [f"{CHOICE} M.b"])
fields(oneof(a), oneof(b, "p"))
fields(oneof(a), oneof("float a = 1;", "p"), [f"{SCALAR} M.a"])

files("package p;", "package q;", ["PACKAGE_CHANGED package"])
files("message M { M a = 1; }", "package p; message M { M a = 1; }", ["PACKAGE_CHANGED package"])
files("message A {}", "message B {} message A {}", [], [f"{REMOVED} B"])
files("message A {}", "message B {}", [f"{REMOVED} A"], [f"{REMOVED} B"])
files("message A {} message B {}", "message B {} message A {}")
files("enum E { Z = 0; Y = 1; }", "enum E { X = 0; W = 2; }")
files("enum E { Z = 0; }", "")
files("message A {} service S { rpc R(A) returns (A); }", "message A {}")
fields("message A { message B {} }", "message A {}", [f"{REMOVED} M.A.B"], [])
fields("message A { bool a = 1; }", "message A { float a = 1; }", [f"{SCALAR} M.A.a"])
fields("M next = 2; bool a = 1;", "M next = 2; float a = 1;", [f"{SCALAR} M.a"])


def using(type, file="i.proto"):
    return f"import '{file}'; message M {{ {type} a = 1; }}"


BOOL, FLOAT, OUTER = "message I { bool a = 1; }", "message I { float a = 1; }", "message O { O o = 1; I i = 2; } "
files(using("I"), using("I"), imports=[BOOL, "message I {}"])
files(using("bool"), using("bool"), imports=[BOOL, FLOAT])
for type in "I", "map<bool, I>", "O":
    files(using(type), using(type), [f"{SCALAR} I.a"], imports=[OUTER + BOOL, OUTER + FLOAT])
files(using("p.I"), using("q.I"), imports=["package p; " + BOOL, "package q; " + BOOL])
files(using("p.I"), using("q.I"), [f"{SCALAR} I.a"], imports=["package p; " + BOOL, "package q; " + FLOAT])
files(using("I") + BOOL, using("I"), [f"{REMOVED} I"], [], imports=["", BOOL])
TIMES = (using(f"google.protobuf.{t}", f"google/protobuf/{t.lower()}.proto") for t in ("Timestamp", "Duration"))
files(*TIMES, [f"{NAMED} M.a"])

pathlib.Path(__file__).with_suffix(".jsonl").write_text("".join(json.dumps(row) + "\n" for row in rows))
