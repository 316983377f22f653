"""The runner reports every way in which a step can fail."""

import dataclasses
import json
import subprocess
import sys
from pathlib import Path

import pytest

import run
import tiers
from journal import Checkout, Journal
from results import Outcome, SwiftEvents
from steps import ROOT, Command, Pytest, SwiftTests
from tiers import Part, Tier


@pytest.fixture
def run_parts(tmp_path, capsys, monkeypatch):
    """Runs parts as a tier; the exit status and the printed lines."""
    monkeypatch.setenv("MARTLET_SEED", "7")
    monkeypatch.delenv("PYTEST_FLAGS", raising=False)
    # Else the inner pytest removes the temporary folders of earlier runs, which takes minutes after the nightly tier.
    monkeypatch.setenv("PYTEST_DEBUG_TEMPROOT", str(tmp_path))
    monkeypatch.setenv("PYTEST_ADDOPTS", "--disable-plugin-autoload -p xdist")
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "Tests"))

    def run_parts(*parts, builds=(), **options):
        tier = Tier("nightly", int, list(parts), **options)
        journal = Journal.begin(tmp_path / "results", Checkout(tmp_path), parts=[], seed="7")
        status = run.TierRun(tier, journal).run(parts, builds)
        return status, capsys.readouterr().out.splitlines()

    return run_parts


def shell(name, script, timeout=60, **options):
    return Part(name, lambda: [Command(name, "sh", "-c", script, timeout=timeout)], **options)


def python_tests(folder, text, **variables):
    (folder / "test_sample.py").write_text(f"import os, pytest\n{text}\n")
    return Part("sample", lambda: [Pytest("sample", [folder / "test_sample.py"], "not nightly", **variables)])


def test_a_tier_goes_on_after_a_failure_and_says_how_to_repeat_it(run_parts):
    status, lines = run_parts(
        shell("bad", "echo the cause; exit 3"), shell("absent", "echo no such tool; exit 77"), shell("good", "true")
    )
    assert (status, lines[-1]) == (1, "1 passed, 1 failed, 1 skipped")
    assert {"    the cause", "SKIPPED: no such tool", "    again: MARTLET_SEED=7 make nightly PARTS=bad"} <= set(lines)


def test_a_tier_without_a_failure_succeeds(run_parts, tmp_path):
    status, lines = run_parts(shell("good", "true"))
    assert (status, lines[-1]) == (0, "1 passed, 0 failed, 0 skipped")
    assert (tmp_path / "results/durations.tsv").read_text().endswith("\tpassed\tgood\tgood\n")


def test_nothing_runs_after_a_failed_precondition(run_parts):
    status, lines = run_parts(shell("lint", "false", is_precondition=True), shell("good", "true"))
    assert (status, lines[-1]) == (1, "0 passed, 1 failed, 0 skipped")


def test_a_step_that_hangs_or_is_missing_fails(run_parts):
    status, lines = run_parts(
        shell("hanging", "sleep 600", timeout=0),
        Part("missing", lambda: [Command("missing", "/nowhere")]),
        Part("unlisted", lambda: tiers.listed_by("/nowhere")),
    )
    assert (status, lines[-1]) == (1, "0 passed, 3 failed, 0 skipped")


def test_the_results_of_pytest_are_counted_and_a_needless_skip_fails(run_parts, tmp_path, monkeypatch):
    monkeypatch.setenv("HIDDEN_HOME", "/here")
    status, lines = run_parts(
        python_tests(
            tmp_path,
            """
def test_good(): pass
def test_bad(): print("what the broker logged"); assert False
def test_absent(): pytest.skip("ABSENT_HOME is not set")
def test_hidden(): "HIDDEN_HOME" in os.environ or pytest.skip("HIDDEN_HOME is not set")
""",
            HIDDEN_HOME=None,
        )
    )
    assert (status, lines[-1]) == (1, "1 passed, 2 failed, 1 skipped")
    assert {"what the broker logged", "SKIPPED: ABSENT_HOME is not set"} <= set(lines)


@pytest.mark.parametrize("required, summary", [("", "0 failed, 2 skipped"), ("1", "1 failed, 1 skipped")])
def test_a_skip_for_want_of_a_server_fails_where_servers_are_required(run_parts, monkeypatch, required, summary):
    monkeypatch.setenv("REQUIRE_SERVERS", required)
    monkeypatch.delenv("KAFKA_HOME", raising=False)
    _, lines = run_parts(
        shell("kafka", "echo KAFKA_HOME is not set; exit 77"), shell("other", "echo there is no IPv6; exit 77")
    )
    assert lines[-1] == f"0 passed, {summary}"


def test_a_background_part_runs_beside_the_later_ones_and_its_failure_counts(run_parts, tmp_path):
    waiting = shell(
        "waiting", f"until [ -e {tmp_path}/later ]; do sleep 0.05; done; echo has waited; exit 1", timeout=60
    )
    status, lines = run_parts(
        dataclasses.replace(waiting, is_background=True), shell("later", f"touch {tmp_path}/later")
    )
    assert (status, lines[-1]) == (1, "1 passed, 1 failed, 0 skipped") and "    has waited" in lines


def test_a_selection_without_tests_fails(run_parts, tmp_path):
    status, lines = run_parts(python_tests(tmp_path, ""))
    assert (status, lines[-1]) == (1, "0 passed, 1 failed, 0 skipped")


def swift_stream(*events):
    """Each event is (kind, test, text); they are a second apart."""
    records = [
        {"kind": "test", "payload": {"kind": "function", "id": test}}
        for test in {test for _, test, _ in events if test}
    ]
    for second, (kind, test, text) in enumerate(events):
        payload = {
            "kind": kind,
            "instant": {"absolute": second},
            "messages": [{"text": text}],
            "issue": {"isKnown": False},
        }
        records.append({"kind": "event", "payload": payload | ({"testID": test} if test else {})})
    return "".join(json.dumps(record) + "\n" for record in records)


def test_the_events_of_swift_testing_are_read(tmp_path):
    (tmp_path / "events").write_text(
        swift_stream(
            ("testStarted", "A/good()/A.swift:1:2", ""),
            ("testStarted", "bad", ""),
            ("issueRecorded", "bad", "1 is not 2"),
            ("testEnded", "A/good()/A.swift:1:2", ""),
            ("testEnded", "bad", ""),
            ("testSkipped", "absent", 'Test absent() skipped: "KAFKA_HOME is not set"'),
            ("testSkipped", "long", 'Test long() skipped: "nightly tier"'),
            ("issueRecorded", "", "on a thread"),
        )
        + '{"kind": "ev'
    )
    good, bad, absent, stray = SwiftEvents(tmp_path / "events").results
    assert (good.name, good.outcome, good.seconds) == ("A/good()", Outcome.PASSED, 3)
    assert bad.outcome == stray.outcome == Outcome.FAILED and "1 is not 2" in bad.reason
    assert (absent.outcome, absent.reason) == (Outcome.SKIPPED, "KAFKA_HOME is not set")


@pytest.mark.parametrize(
    "last, status, expected",
    [
        pytest.param("testStarted", 0, 2, id="ends early"),
        pytest.param("runEnded", 66, 2, id="a sanitizer objects"),
        pytest.param("runEnded", 0, 3, id="a test is left out"),
    ],
)
def test_swift_tests_fail_as_a_whole_although_no_test_has(run_parts, tmp_path, last, status, expected):
    (tmp_path / "events").write_text(
        swift_stream(("testStarted", "good", ""), ("testEnded", "good", ""), (last, "other", ""))
    )
    program = tmp_path / "martletPackageTests.xctest"
    program.write_text(f'#!/bin/bash\ncp {tmp_path}/events "${{@: -1}}"\nexit {status}\n')
    program.chmod(0o755)
    status, lines = run_parts(Part("swift", lambda: [SwiftTests("swift", program, ".", expected)]))
    assert (status, lines[-1]) == (1, "1 passed, 1 failed, 0 skipped")


def test_only_the_builds_of_the_chosen_parts_are_made():
    def builds(tier, *names):
        return [(step.name, step.has_idle_priority) for step in tiers.builds_of(tiers.TIERS[tier].select(names))]

    assert builds("nightly", "planted") == [("build-simulators", False)]
    assert builds("quick") == [("build-development", False), ("build-tests", True)]


def test_the_gate_needs_no_release_and_the_nightly_tier_repeats_its_tests_with_one():
    def binaries(tier, *names):
        steps = [step for part in tiers.TIERS[tier].select(names) for step in part.steps()]
        return {tuple(step.command): step.variables.get("MARTLET_BINARY") for step in steps}

    parts = tiers.TIERS["gate"].parts
    assert set(tiers.TIERS["quick"].parts) < set(parts)
    assert [step.name for step in tiers.builds_of(parts)] == ["build-development", "build-tests"]
    in_gate = binaries("gate", "gate", "acceptance")
    assert list(in_gate.values()) == [None, None]
    assert binaries("nightly", "release") == dict.fromkeys(in_gate, tiers.WITH_RELEASE["MARTLET_BINARY"])


def build(name, script):
    return Command(name, "sh", "-c", script, timeout=60)


def test_a_part_waits_for_its_own_builds_and_runs_beside_the_later_ones(run_parts, tmp_path):
    status, lines = run_parts(
        shell("early", f"cd {tmp_path}; test -e first && touch tested", builds=("first",)),
        shell("late", f"test -e {tmp_path}/second", builds=("second",)),
        builds=[
            build("first", f"sleep 0.3; touch {tmp_path}/first"),
            build("second", f"cd {tmp_path}; until [ -e tested ]; do sleep 0.05; done; sleep 0.5; touch second"),
        ],
    )
    assert (status, lines[-1]) == (0, "4 passed, 0 failed, 0 skipped")


def test_a_part_that_needs_a_quiet_machine_waits_for_all_builds(run_parts, tmp_path):
    status, lines = run_parts(
        shell("timed", f"test -e {tmp_path}/other", needs_quiet_machine=True),
        builds=[build("other", f"sleep 0.5; touch {tmp_path}/other")],
    )
    assert (status, lines[-1]) == (0, "2 passed, 0 failed, 0 skipped")


@pytest.mark.parametrize("goes_on, passed", [(False, 0), (True, 1)])
def test_a_failed_build_fails_the_tier(run_parts, goes_on, passed):
    status, lines = run_parts(
        shell("good", "true", builds=("broken",)), builds=[build("broken", "false")], goes_on_after_failed_build=goes_on
    )
    assert (status, lines[-1]) == (1, f"{passed} passed, 1 failed, 0 skipped")


def test_a_failed_precondition_ends_the_builds(run_parts):
    endless = build("endless", "exec sleep 600")
    status, _ = run_parts(shell("lint", "false", is_precondition=True), builds=[endless])
    assert status == 1 and endless.process.poll() is not None


def test_the_children_of_a_step_inherit_its_idle_priority(run_parts):
    status, _ = run_parts(builds=[Command("idle", "sh", "-c", "test $(nice) = 19", has_idle_priority=True)])
    assert status == 0


def test_swift_tests_are_divided_by_target_or_by_suite(monkeypatch):
    monkeypatch.setattr(
        tiers, "listed_by", lambda *_: ["A.One/x()", "B.Damage/x()", "B.Two/x()", "B.Two/Inner/y()", "B.free()"]
    )

    def patterns(**options):
        return [step.command[-1] for step in tiers.swift_tests("swift", "build", **options)]

    assert patterns() == [r"^B\.", r"^A\."]
    assert patterns(without="Damage") == [r"^(B\.Two|B\.free\(\))(/|$)", r"^A\."]
    assert patterns(only="Damage", by_suite=True) == [r"^(B\.Damage)(/|$)"]
    monkeypatch.setattr(tiers, "SLOW_TARGETS", ["A"])
    assert patterns() == [r"^A\.", r"^B\."]


def test_each_file_of_acceptance_tests_is_in_one_nightly_part():
    parts = [part for part in tiers.TIERS["nightly"].parts if part.name in ("acceptance", *tiers.ACCEPTANCE_FILES)]
    files = [
        Path(word).name for part in parts for step in part.steps() for word in step.command if word.endswith(".py")
    ]
    assert sorted(files) == sorted(
        path.name for folder in ("Acceptance", "Conformance") for path in (ROOT / "Tests" / folder).rglob("test_*.py")
    )


def test_an_unknown_part_is_refused_with_the_known_ones():
    done = subprocess.run([sys.executable, run.__file__, "nightly", "kils"], text=True, capture_output=True, timeout=60)
    assert (
        done.returncode == 1
        and "make nightly has no part kils; its parts are: release containers examples acceptance " in done.stderr
    )
