"""Random records, and random expressions about them that are valid both as a filter and in CEL."""

import json
from dataclasses import dataclass

VALUES = {
    "integer": [0, 1, 2, 7, -7, 10, 1_767_225_600, 2**53 + 1, 1234567890123456780, 1234567890123456781, 2**63 - 1],
    "double": [0.0, 0.1, 1.0, 2.5, -2.5, 7.0, 123456789.0, 1e300],
    "text": ["", "a", "ab", "Ab", "Müller", "a/b", 'a"\\\n', "😀", "\uffee", "text", "7", "07", "10", "2.5"],
    "flag": [True, False],
    "time": ["2026-01-01T00:00:00Z", "2026-01-01T00:00:00.500Z", "2026-01-01T00:30:00+01:00", "1969-12-31T23:59:59Z"],
    "span": ["0s", "0.500s", "-1.5s", "30m", "1h30m", "500ms"],
}
KINDS = [*VALUES, "array", "object"]
PATTERNS = ["^a", "b$", "(?i)^AB?$", "ü|/", "^.$", r"\d+", "l{2}er", ""]
COMPARISONS = ["==", "!=", "<", "<=", ">", ">="]
ARITHMETIC = ["+", "-", "*", "/", "%"]
METHODS = ["contains", "startsWith", "endsWith", "matches", "lowerAscii", "upperAscii", "exists", "all"]
# Operators by rising precedence. All others bind more tightly.
LEVELS = [["||"], ["&&"], [*COMPARISONS, "in", "in list"], ["+", "-"], ["*", "/", "%"], ["!", "negate"]]


@dataclass
class Node:
    """A part of an expression. The operand of `literal` is its value, and that of `variable` is its name."""

    operator: str
    operands: list

    @property
    def level(self):
        if self.operator == "literal" and str(self).startswith("-"):
            return len(LEVELS) - 1
        return next((level for level, names in enumerate(LEVELS) if self.operator in names), len(LEVELS))

    def text_at(self, level):
        return str(self) if self.level >= level else f"({self})"

    def __str__(self):
        """The text, with few parentheses."""
        first, *rest = self.operands
        arguments = ", ".join(map(str, rest))
        match self.operator:
            case "literal":
                return json.dumps(first, ensure_ascii=False)
            case "variable":
                return first
            case ".":
                return f"{first}.{rest[0].operands[0]}"
            case "[]":
                return f"{first}[{arguments}]"
            case "!" | "negate":
                return ("!" if self.operator == "!" else "-") + first.text_at(len(LEVELS))
            case "in list":
                return f"{first.text_at(self.level + 1)} in [{arguments}]"
            case name if name in METHODS:
                return f"{first}.{name}({arguments})"
            case name if rest:
                left_level = self.level + 1 if name in [*COMPARISONS, "in"] else self.level
                return f"{first.text_at(left_level)} {name} {rest[0].text_at(self.level + 1)}"
            case name:
                return f"{name}({first})"


def node(operator, *operands):
    return Node(operator, list(operands))


class Generator:
    """A field is named after the kind of value that it usually has. It may also be missing, null or of another kind."""

    def __init__(self, random):
        self.random = random
        self.elements = []

    def usually(self, kind):
        return kind if self.random.random() < 0.85 else self.random.choice(KINDS)

    def record(self, depth=2):
        return {kind: self.value(self.usually(kind), depth) for kind in KINDS if self.random.random() < 0.92}

    def value(self, kind, depth):
        if self.random.random() < 0.05:
            return None
        if kind in VALUES:
            return self.random.choice(VALUES[kind])
        if kind == "object":
            return self.record(depth - 1) if depth else {"7": 1}
        element = self.random.choice(["integer", "text", "object"])
        return [self.value(self.usually(element), depth - 1) for _ in range(self.random.randrange(4) if depth else 0)]

    def field(self, kind):
        container = node("variable", self.random.choice(["value", *self.elements]))
        if self.random.random() < 0.15:
            container = self.field("object")
        return node(".", container, node("literal", self.usually(kind)))

    def dynamic(self, kind):
        """An operand whose type only the record decides."""
        if self.elements and self.random.random() < 0.4:
            return node("variable", self.random.choice(self.elements))
        if self.random.random() < 0.1:
            container, key = self.random.choice([("array", "integer"), ("array", "double"), ("object", "text")])
            return node("[]", self.field(container), self.operand(key, depth=0))
        return self.field(kind)

    def literal(self, kind):
        return node("literal", self.random.choice(VALUES[kind]))

    def operand(self, kind, depth):
        if depth <= 0 or self.random.random() < 0.4:
            return self.literal(kind) if self.random.random() < 0.4 else self.dynamic(kind)
        if kind == "flag":
            return self.condition(depth - 1)
        operators = {
            "integer": [*ARITHMETIC, "negate", "int", "size"],
            "double": [*ARITHMETIC, "negate", "double"],
            "text": ["lowerAscii", "upperAscii", "string"],
        }
        match operator := self.random.choice(operators[kind]):
            case "int" | "double":
                return node(operator, self.operand(self.random.choice(["integer", "double", "text"]), depth - 1))
            case "size":
                return node(operator, self.dynamic(self.random.choice(["text", "array", "object"])))
            case "string":
                return node(operator, self.dynamic(self.random.choice(["integer", "double", "flag"])))
            case "negate" | "lowerAscii" | "upperAscii":
                return node(operator, self.operand(kind, depth - 1))
            case _:
                return node(operator, self.operand(kind, depth - 1), self.operand(kind, depth - 1))

    def condition(self, depth):
        operators = ["compare"] * 5 + ["fields", "times", "has", "in", "in list", "search", "matches"]
        if depth > 0:
            operators += ["&&", "||", "&&", "||", "!", "exists", "all"]
        kind = self.random.choice(["integer", "integer", "double", "text", "text", "flag"])
        comparison = self.random.choice(COMPARISONS)
        match operator := self.random.choice(operators):
            case "compare":
                return node(comparison, self.operand(kind, depth), self.operand(kind, depth))
            case "fields":
                other = self.random.choice([node("literal", None), self.dynamic(kind), self.dynamic("array")])
                return node(comparison, self.dynamic(self.random.choice(KINDS)), other)
            case "times":
                return node(comparison, *self.times())
            case "has":
                return node(operator, self.field(kind))
            case "in":
                return node(operator, self.operand(kind, 0), self.dynamic(self.random.choice(["array", "object"])))
            case "in list":
                return node(operator, *(self.operand(kind, 0) for _ in range(self.random.randint(1, 4))))
            case "search":
                method = self.random.choice(["contains", "startsWith", "endsWith"])
                return node(method, self.operand("text", depth), self.operand("text", 0))
            case "matches":
                return node(operator, self.operand("text", depth), node("literal", self.random.choice(PATTERNS)))
            case "!":
                return node(operator, self.operand("flag", depth))
            case "&&" | "||":
                return node(operator, self.operand("flag", depth), self.condition(depth - 1))
            case _:
                collection = self.field("array")
                self.elements.append(f"element{len(self.elements)}")
                condition = self.condition(depth - 1)
                return node(operator, collection, node("variable", self.elements.pop()), condition)

    def times(self):
        """Two operands for a comparison."""
        time = node("timestamp", self.field("time"))
        span = node("duration", self.field("span"))
        fixed_time = node("timestamp", self.literal("time"))
        fixed_span = node("duration", self.literal("span"))
        return self.random.choice(
            [
                (time, node("+", fixed_time, span)),
                (node("-", time, fixed_time), fixed_span),
                (self.field("time"), fixed_time),
                (fixed_span, self.field("span")),
                (self.field("time"), self.literal("time")),
            ]
        )
