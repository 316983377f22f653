"""The result of each test, read from the reports of Swift Testing and pytest."""

import enum
import json
import re
from dataclasses import dataclass
from xml.etree import ElementTree

# The reason that the trait `.nightly` gives. Such a test belongs to another tier, so it does not count as skipped.
OTHER_TIER = "nightly tier"


class Outcome(enum.StrEnum):
    PASSED = "passed"
    FAILED = "failed"
    SKIPPED = "skipped"


@dataclass(frozen=True)
class Result:
    name: str
    outcome: Outcome
    seconds: float = 0
    # Why the test has failed or was skipped.
    reason: str = ""
    # Whether it is from before an interruption of the run.
    is_kept: bool = False


def count(results, outcome):
    return sum(result.outcome == outcome for result in results)


def summary(results):
    """`N passed, N failed, N skipped`."""
    return ", ".join(f"{count(results, outcome)} {outcome}" for outcome in Outcome)


def read_junit(path):
    """The results in pytest's JUnit report; none if there is no report."""
    if not path.exists():
        return []
    results = []
    for case in ElementTree.parse(path).iter("testcase"):
        name = f"{case.get('classname')}::{case.get('name')}".partition("@group-")[0]
        outcome, reason = Outcome.PASSED, ""
        if problems := case.findall("failure") + case.findall("error"):
            outcome, reason = Outcome.FAILED, problems[0].get("message", "")
        elif (skipped := case.find("skipped")) is not None:
            outcome, reason = Outcome.SKIPPED, skipped.get("message", "")
        results.append(Result(name, outcome, float(case.get("time", 0)), reason))
    return results


class SwiftEvents:
    """Swift Testing's event stream, version 0 (swift-testing, Documentation/ABI/JSON.md), as far as it has been
    written.
    """

    def __init__(self, path):
        self.functions, self.results, self.has_ended = set(), [], False
        self.started, self.issues = {}, {}
        text = path.read_text(errors="replace") if path.exists() else ""
        # The last line is empty, or still being written.
        for record in map(json.loads, text.split("\n")[:-1]):
            payload = record["payload"]
            if record["kind"] == "event":
                self.read_event(payload)
            elif payload["kind"] == "function":
                self.functions.add(payload["id"])

    @property
    def unfinished(self):
        """The names of the tests that have started and not ended."""
        return sorted(map(short_name, self.started))

    def read_event(self, event):
        test, kind, now = event.get("testID", ""), event["kind"], event["instant"]["absolute"]
        text = "\n".join(message["text"] for message in event["messages"])
        if kind == "runEnded":
            self.has_ended = True
        elif kind == "issueRecorded" and not event["issue"]["isKnown"]:
            place = event["issue"].get("sourceLocation") or {}
            reason = f"{place.get('fileID')}:{place.get('line')}: {text}"
            if test in self.functions:
                self.issues.setdefault(test, []).append(reason)
            else:
                self.results.append(
                    Result(short_name(test) or "a thread outside of the tests", Outcome.FAILED, 0, reason)
                )
        elif test not in self.functions:
            return
        elif kind == "testStarted":
            self.started[test] = now
        elif kind == "testEnded":
            issues = self.issues.pop(test, [])
            outcome = Outcome.FAILED if issues else Outcome.PASSED
            self.results.append(
                Result(short_name(test), outcome, now - self.started.pop(test, now), "\n".join(issues[:10]))
            )
        elif kind == "testSkipped":
            reason = match[1] if (match := re.search(r'skipped: "(.*)"', text)) else "no reason is given"
            if reason != OTHER_TIER:
                self.results.append(Result(short_name(test), Outcome.SKIPPED, 0, reason))


def short_name(test):
    """A test's id without the place in the source."""
    return re.sub(r"/[^/]*\.swift:\d+:\d+$", "", test)
