"""The result that a filter must have: that of Google's CEL in C++, except for the differences in docs/use/FILTERS.md.

The real CEL does each operation, unless a `Difference` applies to its operands. That difference then gives the exact
result, so it cannot hide another one in the same expression. If none has applied, CEL also evaluates the whole text.
"""

import enum
import functools
import json
import math
import operator
import re
from datetime import UTC, datetime, timedelta
from fractions import Fraction

from cel_expr_python import cel
from cel_expr_python.ext import ext_strings

from testkit.random_filters import ARITHMETIC, COMPARISONS, node

ENVIRONMENT = cel.NewEnv(
    variables=dict.fromkeys(["value", "a", "b"], cel.Type.DYN), extensions=[ext_strings.ExtStrings()]
)


class Difference(enum.Enum):
    """The values are the titles in docs/use/FILTERS.md."""

    NUMERIC_STRINGS = "Numbers in strings"
    ONE_KIND_OF_NUMBER = "One kind of number"
    LONG_INTEGERS = "Long integers"
    DIVISION = "Division"
    NO_INFINITY = "No infinity"
    TIMES = "Times"
    PRESENCE = "Presence"
    MEMBERSHIP = "Membership"
    CONTAINERS = "Arrays and objects"
    CONVERSIONS = "Conversions"
    ESCAPES = "Escapes"


class Failure(enum.Enum):
    """Both are errors in CEL. A filter reports only the second."""

    MISSING = enum.auto()
    ERROR = enum.auto()


class JSONText(str):
    """The text of an array or an object. `unescaped` is the same without JSON's escapes."""

    def __new__(cls, text, unescaped):
        self = super().__new__(cls, text)
        self.unescaped = unescaped
        return self


@functools.lru_cache(maxsize=256)
def compiled(text):
    return ENVIRONMENT.compile(text, disable_check=True)


def run_cel(text, **variables):
    result = compiled(text).eval(data=variables)
    if result.type() != cel.Type.ERROR:
        return result.plain_value()
    is_missing = re.search(r"Key not found|index=\d", result.value())
    return Failure.MISSING if is_missing else Failure.ERROR


def in_cel(name, *operands):
    """Has the real CEL do one operation."""
    variables = {}
    arguments = []
    for variable, operand in zip("ab", operands, strict=False):
        argument = node("variable", variable)
        # A variable of the type `dyn` does not take Python's times.
        if isinstance(operand, datetime):
            variables[variable] = operand.isoformat()
            argument = node("timestamp", argument)
        elif isinstance(operand, timedelta):
            variables[variable] = f"{operand.total_seconds()}s"
            argument = node("duration", argument)
        else:
            variables[variable] = str(operand) if isinstance(operand, JSONText) else operand
        arguments.append(argument)
    result = run_cel(str(node(name, *arguments)), **variables)
    return Failure.MISSING if result is Failure.ERROR and None in operands else result


def failure_among(values):
    return next((each for each in (Failure.ERROR, Failure.MISSING) if each in values), None)


def refusal(value):
    """The result of an operation that does not apply to this value."""
    return Failure.MISSING if value in (None, Failure.MISSING) else Failure.ERROR


def junction(results, decisive):
    if any(each is decisive for each in results):
        return decisive
    return failure_among([refusal(each) for each in results if not isinstance(each, bool)]) or not decisive


def number(value):
    """The number that a value is or spells; None if there is none."""
    if isinstance(value, str) and re.fullmatch(r"-?\d+(\.\d+)?([eE][-+]\d+)?", value):
        return int(value) if value.lstrip("-").isdigit() else float(value)
    return value if type(value) in (int, float) else None


def is_long(value):
    return type(value) is int and not -(2**63) <= value < 2**63


def is_time(value):
    return isinstance(value, datetime | timedelta)


def milliseconds(value):
    if isinstance(value, str) and number(value) is None:
        time = in_cel("timestamp", value)
        value = time if is_time(time) else in_cel("duration", value)
    if isinstance(value, datetime):
        value -= datetime.fromtimestamp(0, UTC)
    return value // timedelta(milliseconds=1) if is_time(value) else value


def expected_result(expression, value):
    """Returns True, False or a `Failure`, and the differences that have applied. The record is `json.dumps(value)`."""
    oracle = Oracle()
    result = oracle.evaluate(expression, {"value": value})
    if not oracle.differences:
        whole = run_cel(str(expression), value=value)
        both_fail = isinstance(whole, Failure) and isinstance(result, Failure)
        assert whole is result or both_fail, f"an unlisted difference: CEL has {whole} for {expression} and {value}"
    return result, oracle.differences


class Oracle:
    def __init__(self):
        self.differences = set()

    def differing(self, difference, result):
        self.differences.add(difference)
        return result

    def evaluate(self, expression, variables):
        name = expression.operator
        if name == "literal":
            return expression.operands[0]
        if name == "variable":
            return variables[expression.operands[0]]
        if name in ("exists", "all"):
            return self.quantify(expression, variables)
        if name == "has":
            return self.has(*(self.evaluate(each, variables) for each in expression.operands[0].operands))
        operands = [self.evaluate(each, variables) for each in expression.operands]
        if name in ("&&", "||"):
            return junction(operands, decisive=name == "||")
        if name == "in list":
            return failure_among(operands[:1]) or self.is_in(operands[0], operands[1:])
        return self.apply(name, *operands)

    def apply(self, name, *operands):
        if failure := failure_among(operands):
            return failure
        if name in COMPARISONS:
            return self.compare(name, *operands)
        if name in ARITHMETIC:
            return self.calculate(name, *operands)
        match name:
            case "." | "[]":
                return self.select(*operands)
            case "in":
                return self.is_in(*operands)
            case "negate":
                return self.calculate("-", 0.0 if isinstance(operands[0], float) else 0, operands[0])
            case "contains" | "startsWith" | "endsWith" | "matches":
                return self.search(name, *operands)
            case "int" | "double":
                return self.to_number(name, *operands)
            case "string":
                return self.to_string(*operands)
            case "lowerAscii" | "upperAscii" if isinstance(operands[0], JSONText):
                return JSONText(in_cel(name, operands[0]), unescaped=in_cel(name, operands[0].unescaped))
        return in_cel(name, *operands)

    def quantify(self, expression, variables):
        collection, element, condition = expression.operands
        elements = self.evaluate(collection, variables)
        if not isinstance(elements, list | dict):
            return refusal(elements)
        results = [self.evaluate(condition, variables | {str(element): each}) for each in elements]
        return junction(results, decisive=expression.operator == "exists")

    def has(self, container, name):
        if container in (None, Failure.MISSING):
            return self.differing(Difference.PRESENCE, False)
        return failure_among([container]) or run_cel(f"has(a.{name})", a=container)

    def select(self, container, key):
        if isinstance(container, dict) and type(key) in (int, float):
            key = self.differing(Difference.NUMERIC_STRINGS, self.to_string(key))
        if isinstance(container, list) and isinstance(key, str) and number(key) is not None:
            key = self.differing(Difference.NUMERIC_STRINGS, number(key))
        # CEL fails too, but calls the key missing: its maps, unlike JSON's, can have such keys.
        if isinstance(container, dict) and isinstance(key, bool):
            return Failure.ERROR
        result = in_cel("[]", container, key)
        # CEL does not keep the order of fields, which `string()` shows.
        if isinstance(result, list | dict):
            return container[key if isinstance(container, dict) else int(key)]
        return result

    def is_in(self, item, collection):
        if not isinstance(collection, list | dict):
            return refusal(collection)
        if failure_among(collection) or (isinstance(collection, dict) and not isinstance(item, str)):
            self.differences.add(Difference.MEMBERSHIP)
        return junction([self.apply("==", item, each) for each in collection], decisive=True)

    def search(self, name, subject, argument):
        if name == "contains" and isinstance(subject, list | dict):
            return self.differing(Difference.MEMBERSHIP, self.is_in(argument, subject))
        result = in_cel(name, subject, argument)
        if result is False and isinstance(subject, JSONText):
            return self.differing(Difference.ESCAPES, in_cel(name, subject.unescaped, argument))
        return result

    def compare(self, name, left, right):
        if is_time(left) != is_time(right):
            return self.differing(Difference.TIMES, self.apply(name, milliseconds(left), milliseconds(right)))
        if isinstance(left, list | dict) and type(left) is type(right):
            return self.differing(Difference.CONTAINERS, Failure.ERROR)
        if isinstance(left, str) and isinstance(right, str):
            if name in ("==", "!="):
                return in_cel(name, left, right)
            times = [in_cel("timestamp", each) for each in (left, right)]
            if all(map(is_time, times)) and "T" in left and "T" in right:
                return self.differing(Difference.TIMES, in_cel(name, *times))
        operands = self.numbers(left, right) or [left, right]
        if any(map(is_long, operands)):
            self.differences.add(Difference.LONG_INTEGERS)
            if all(type(each) is int for each in operands):
                return in_cel(name, float(operands[0] - operands[1]), 0.0)
            operands = [float(each) if is_long(each) else each for each in operands]
        return in_cel(name, *operands)

    def numbers(self, *operands):
        """The operands as numbers; None unless all are or spell one."""
        numbers = [number(each) for each in operands]
        if None in numbers:
            return None
        if any(isinstance(each, str) for each in operands):
            self.differences.add(Difference.NUMERIC_STRINGS)
        return numbers

    def calculate(self, name, left, right):
        if is_time(left):
            return in_cel(name, left, right)
        numbers = self.numbers(left, right)
        if not numbers:
            if name == "+" and all(isinstance(each, str | list) for each in (left, right)):
                self.differences.add(Difference.CONTAINERS)
            return Failure.MISSING if None in (left, right) else Failure.ERROR
        if all(type(each) is int for each in numbers):
            return self.calculate_integers(name, *numbers)
        if name == "%" or int in map(type, numbers):
            self.differences.add(Difference.ONE_KIND_OF_NUMBER)
        if name == "%":
            return math.fmod(*numbers) if numbers[1] else Failure.ERROR
        result = in_cel(name, *map(float, numbers))
        return result if math.isfinite(result) else self.differing(Difference.NO_INFINITY, Failure.ERROR)

    def calculate_integers(self, name, left, right):
        if name in "/%" and right == 0:
            return Failure.ERROR
        if name in "/%":
            whole = int(Fraction(left, right))
            exact = whole if name == "/" else left - whole * right
        else:
            exact = {"+": operator.add, "-": operator.sub, "*": operator.mul}[name](left, right)
        if name == "/" and left % right:
            quotient = float(left) / float(right)
            keeps_fraction = int(quotient) == exact and not quotient.is_integer()
            return self.differing(Difference.DIVISION, quotient if keeps_fraction else Failure.ERROR)
        if any(map(is_long, (left, right, exact))):
            return self.long_integer(exact)
        return in_cel(name, left, right)

    def long_integer(self, integer):
        return self.differing(Difference.LONG_INTEGERS, integer if -(2**127) <= integer < 2**127 else Failure.ERROR)

    def to_number(self, name, value):
        if isinstance(value, bool):
            return self.differing(Difference.CONVERSIONS, Failure.ERROR)
        if name == "int" and isinstance(value, str) and isinstance(number(value), float):
            value = self.differing(Difference.NUMERIC_STRINGS, number(value))
        if name == "int" and abs(number(value) or 0) >= 2**63:
            return self.long_integer(int(value))
        if is_long(value):
            return self.differing(Difference.LONG_INTEGERS, float(value))
        return in_cel(name, value)

    def to_string(self, value):
        if isinstance(value, list | dict):
            text = json.dumps(value)
            unescaped = re.sub(r'"(\\.|[^"\\])*"', lambda string: f'"{json.loads(string[0])}"', text)
            return self.differing(Difference.CONVERSIONS, JSONText(text, unescaped))
        if isinstance(value, float) and 1e6 <= abs(value) < 2**53:
            return self.differing(Difference.CONVERSIONS, repr(value).removesuffix(".0"))
        return in_cel("string", value)
