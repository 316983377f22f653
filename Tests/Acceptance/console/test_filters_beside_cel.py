"""Random filters have the results of a real CEL, except for the differences that docs/use/FILTERS.md lists."""

import json
import random
import re

import pytest

from testkit import brokers, http_api
from testkit.cel_oracle import Difference, Failure, expected_result
from testkit.http_api import Api, column, records_of
from testkit.paths import ROOT
from testkit.random_filters import Generator
from testkit.selection import SEED

pytestmark = pytest.mark.martlet

RECORDS_PER_ROUND = 30
FILTERS_PER_ROUND = 120


@pytest.fixture
def api(tmp_path):
    with brokers.Martlet(tmp_path, http_api.SETTINGS) as broker:
        yield Api(broker)


def test_the_page_lists_the_differences_that_are_accepted():
    section = (ROOT / "docs/use/FILTERS.md").read_text().split("## Differences from CEL")[1].split("\n## ")[0]
    assert re.findall(r"^\* \*\*(.*?)\.\*\*", section, re.MULTILINE) == [each.value for each in Difference]


def check_search(api, topic, text, values, matches, errors):
    """`matches` and `errors` are the offsets that the search has to find, and to report."""
    steps = list(api.steps("POST", f"/topics/{topic}/search", filter=text))
    wrong = set(column(records_of(steps), "offset")) ^ set(matches)
    assert not wrong, f"{text} is wrong for {values[min(wrong)]}"
    reports = [each for each in column(column(steps, "coverage"), "unjudged") if each["first"]]
    assert sum(column(reports, "count")) == len(errors), text
    assert column(column(reports[:1], "first"), "offset") == errors[:1], text


@pytest.mark.parametrize("rounds", [1, pytest.param(20, marks=[pytest.mark.nightly, pytest.mark.timeout(900)])])
def test_random_filters(api, rounds):
    generator = Generator(random.Random(SEED))
    applied = set()
    for number in range(rounds):
        values = [generator.record() for _ in range(RECORDS_PER_ROUND)]
        topic = api.create(f"round-{number}")
        api.produce(topic, *map(json.dumps, values))
        for _ in range(FILTERS_PER_ROUND):
            expression = generator.condition(depth=3)
            offsets = {result: [] for result in (True, False, *Failure)}
            for offset, value in enumerate(values):
                result, differences = expected_result(expression, value)
                offsets[result].append(offset)
                applied |= differences
            errors = offsets[Failure.ERROR]
            check_search(api, topic, str(expression), values, matches=offsets[True], errors=errors)
            check_search(api, topic, f"!({expression})", values, matches=offsets[False], errors=errors)
    if rounds > 1:
        assert applied == set(Difference)
