"""A plugin for pytest. It adds each result to the journal at once, and leaves out the tests that have passed before.

journal.py describes the file. pytest's own report cannot serve, as it is written only at the end.
"""

import json
from collections import defaultdict
from pathlib import Path

import pytest


def pytest_addoption(parser):
    parser.addoption("--journal", type=Path, help="the file to which results are appended")
    parser.addoption("--journal-step", help="the name of this step in the journal")
    parser.addoption("--passed-before", type=Path, help="a JSON list with the names of the tests to leave out")


def pytest_configure(config):
    config.pluginmanager.register(Selector(config.option.passed_before))
    is_worker = hasattr(config, "workerinput")
    if not is_worker:
        config.pluginmanager.register(Recorder(config.option.journal, config.option.journal_step))


def result_name(node_id):
    """The name that `results.read_junit` gives to the test."""
    address, bracket, parameters = node_id.partition("@group-")[0].partition("[")
    path, *classes, function = address.split("::")
    module = path.removesuffix(".py").replace("/", ".")
    return f"{'.'.join([module, *classes])}::{function}{bracket}{parameters}"


def group_of(item):
    marker = item.get_closest_marker("xdist_group")
    return marker.args[0] if marker else item.nodeid


class Selector:
    def __init__(self, path):
        self.passed = set(json.loads(path.read_text()))

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items):
        # The tests of a group share servers, so each sees what the earlier ones did. They run again together.
        unfinished = {group_of(item) for item in items if result_name(item.nodeid) not in self.passed}
        items[:] = [item for item in items if group_of(item) in unfinished]

    def pytest_sessionfinish(self, session, exitstatus):
        if self.passed and exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK


class Recorder:
    def __init__(self, journal, step):
        self.journal = journal
        self.step = step
        self.reports = defaultdict(list)

    def pytest_runtest_logreport(self, report):
        reports = self.reports[report.nodeid]
        reports.append(report)
        has_passed = [each.when for each in reports if each.passed] == ["setup", "call", "teardown"]
        if not has_passed and not report.failed:
            return
        seconds = sum(each.duration for each in reports)
        result = {"name": result_name(report.nodeid), "outcome": report.outcome, "seconds": seconds}
        if report.failed:
            # pytest prints this only at its end, which an interrupted run does not reach.
            result["reason"] = report.longreprtext
        with open(self.journal, "a") as file:
            file.write("\n" + json.dumps({"step": self.step, "has_ended": False, "results": [result]}))
