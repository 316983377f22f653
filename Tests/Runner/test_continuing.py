"""An interrupted run keeps what has passed, but only while it would test the same things."""

import os
import select
import signal
import subprocess
import sys

import pytest

from journal import CannotContinue, Checkout, Journal
from results import Outcome, Result
from steps import ROOT, Command
from testkit.waiting import wait_until

# The runner, in another checkout and with other parts. Each step notes in a file that it has run.
RUNNER = """
import pathlib, random, run, tiers
from steps import Command, Pytest
from tiers import Part

run.ROOT = pathlib.Path.cwd()

def step(name, script="true", **options):
    return Command(name, "sh", "-c", f"cd {run.ROOT}/.build; echo {name} >> ran; {script}", **options)

tiers.make = lambda target, **_: step(target, "test ! -e broken")
hanging = step("hanging", "test -e continued || { echo $$ > pid; mv pid waiting; exec sleep 600; }")
parts = [
    Part("first", lambda: [step("good"), step("bad", "echo the cause; test -e continued")], ("compile",)),
    Part("second", lambda: [step("prepare", is_preparation=True), step("early"), hanging]),
    Part("python", lambda: [Pytest("python", [run.ROOT / "Tests/test_sample.py"], "not nightly", workers=1)]),
]
tiers.TIERS = {"nightly": tiers.Tier("nightly", lambda: random.randrange(10**9), parts, True)}
run.main()
"""
SAMPLE = """
import os, pathlib, time, pytest

BUILD = pathlib.Path(__file__).parents[1] / ".build"
IS_CONTINUED = (BUILD / "continued").exists()
ROUNDS = os.environ.get("SAMPLE_ROUNDS")

@pytest.fixture(autouse=True)
def note(request):
    with open(BUILD / "ran", "a") as file:
        print(request.node.originalname, file=file)
    yield
    assert IS_CONTINUED or request.node.originalname != "test_teardown"

@pytest.mark.parametrize("value", ["a/b.py::c"])
def test_good(value): pass

def test_teardown(): pass

@pytest.mark.xdist_group("group-shared")
def test_shared(): pass

@pytest.mark.xdist_group("group-shared")
def test_hanging():
    if not IS_CONTINUED:
        (BUILD / "pid").write_text(str(os.getpid()))
        (BUILD / "pid").rename(BUILD / "waiting")
        time.sleep(600)
"""


class Project(Checkout):
    def __init__(self, root):
        super().__init__(root)
        self.build = root / ".build"
        self.results = self.build / "test-results/nightly"
        self.source = root / "Tests/test_sample.py"
        self.build.mkdir()
        self.source.parent.mkdir()
        self.source.write_text(SAMPLE)
        (root / "Tests/pytest.ini").write_text("[pytest]\naddopts = --dist loadgroup --no-loadscope-reorder\n")
        (root / ".gitignore").write_text(".build\n__pycache__\n")
        self.git("init")
        self.commit_all()

    def commit_all(self):
        self.git("add", "--all")
        identity = ["-c", "user.name=t", "-c", "user.email=t@localhost"]
        self.git(*identity, "commit", "--allow-empty", "--no-gpg-sign", "-m", "Change").check_returncode()

    def start(self, *arguments):
        command = [sys.executable, "-c", RUNNER, "nightly", *arguments]
        return subprocess.Popen(command, cwd=self.root, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def run(self, *arguments):
        """The exit status, and the printed lines with single spaces."""
        process = self.start(*arguments)
        output, _ = process.communicate(timeout=200)
        return process.returncode, [" ".join(line.split()) for line in output.splitlines()]

    def interrupt(self, *arguments, by=signal.SIGKILL, when=lambda: True):
        """Sends the runner a signal while a step hangs, and waits for the end of that step. Returns the lines."""
        process = self.start(*arguments)
        try:
            wait_until((self.build / "waiting").exists, 200)
            wait_until(when)
            step = os.pidfd_open(int((self.build / "waiting").read_text()))
        finally:
            process.send_signal(by)
        output, _ = process.communicate(timeout=60)
        has_ended, _, _ = select.select([step], [], [], 60)
        os.close(step)
        assert has_ended
        (self.build / "continued").touch()
        (self.build / "ran").write_text("")
        return output.splitlines()

    @property
    def ran(self):
        """The steps and tests that have started since the interruption."""
        return (self.build / "ran").read_text().split()

    def begin(self):
        return Journal.begin(self.results, self, ["first"], seed="7")

    def reopen(self, part="first", seed=None):
        return Journal.reopen(self.results, self, [part], seed)


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.delenv("MARTLET_SEED", raising=False)
    monkeypatch.delenv("PYTEST_FLAGS", raising=False)
    monkeypatch.setenv("PYTEST_ADDOPTS", "--disable-plugin-autoload -p xdist")
    monkeypatch.setenv("PYTHONPATH", f"{ROOT}/Tests:{ROOT}/Tests/Runner")
    monkeypatch.setenv("PYTEST_DEBUG_TEMPROOT", str(tmp_path / ".build"))
    return Project(tmp_path)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_a_run_goes_on_with_its_seed_and_without_the_steps_that_have_passed(project, number):
    before = project.interrupt("first", "second", by=number)
    status, lines = project.run("--continue", "first", "second")
    assert (status, lines[-1]) == (0, "6 passed, 0 failed, 0 skipped")
    assert project.ran == ["compile", "bad", "prepare", "hanging"]
    assert lines[0] == before[0] and lines[0].startswith("MARTLET_SEED=")
    table = [line.split() for line in lines[lines.index("part passed failed skipped time kept") + 1 :][:4]]
    assert {row[0]: row[-1] for row in table} == {"build": "0", "first": "1", "second": "1", "all": "2"}
    assert "FAILED BEFORE THE INTERRUPTION bad" in lines
    assert (project.results / "bad.log.1").read_text() == "the cause\n"
    refusal = "The last run of make nightly cannot be continued: it has ended."
    assert project.run("--continue", "first", "second") == (1, [refusal])


def test_pytest_repeats_only_what_has_not_passed_and_what_shares_servers_with_it(project):
    journal = project.results / "journal.jsonl"
    project.interrupt("python", when=lambda: "test_shared" in journal.read_text())
    status, lines = project.run("--continue", "python")
    assert (status, lines[-1]) == (0, "4 passed, 0 failed, 0 skipped")
    assert project.ran == ["test_teardown", "test_shared", "test_hanging"]
    assert "FAILED BEFORE THE INTERRUPTION test_sample::test_teardown" in lines

    # As if the run had been interrupted again, after the last test but before the end of pytest.
    journal.write_text("\n".join(journal.read_text().splitlines()[:-2]))
    status, lines = project.run("--continue", "python")
    assert (status, lines[-1], len(project.ran)) == (0, "4 passed, 0 failed, 0 skipped", 3)


def test_what_has_passed_after_a_failed_build_is_not_kept(project):
    (project.build / "broken").touch()
    project.interrupt("first", "second")
    (project.build / "broken").unlink()
    project.run("--continue", "first", "second")
    assert project.ran == ["compile", "good", "bad", "prepare", "hanging"]


def test_a_run_without_its_builds_is_not_continued_and_a_new_run_keeps_nothing(project):
    project.interrupt("--skip-build", "second")
    status, lines = project.run("--continue", "second")
    assert status == 1 and "it has not built what it tested" in lines[0]
    project.run("second")
    assert project.ran == ["prepare", "early", "hanging"]


def test_a_run_that_is_still_alive_is_not_continued(project):
    refusal = f"Another run is still writing to {project.results}."
    project.interrupt("second", when=lambda: project.run("--continue", "second") == (1, [refusal]))


@pytest.mark.parametrize(
    "change, reason",
    [
        (Project.commit_all, "changed: the commit"),
        (lambda project: project.source.write_text(""), "uncommitted"),
        (lambda project: project.source.with_name("test_new.py").touch(), "uncommitted"),
        (lambda project: (project.build / "martlet").write_text("another"), "changed: MARTLET_BINARY"),
        (lambda project: (project.results / "journal.jsonl").unlink(), "no journal"),
    ],
)
def test_a_run_is_not_continued_with_other_files(project, monkeypatch, change, reason):
    (project.build / "martlet").touch()
    monkeypatch.setenv("MARTLET_BINARY", str(project.build / "martlet"))
    project.begin()
    change(project)
    with pytest.raises(CannotContinue, match=reason):
        project.reopen()


@pytest.mark.parametrize("variable", ["PYTEST_FLAGS", "SAMPLE_ROUNDS"])
def test_a_run_is_not_continued_with_other_variables_of_the_tests(project, monkeypatch, variable):
    monkeypatch.setenv(variable, "1")
    project.begin()
    monkeypatch.setenv("OF_ANOTHER_PROGRAM", "1")
    project.reopen()
    monkeypatch.delenv(variable)
    with pytest.raises(CannotContinue, match=f"changed: {variable}"):
        project.reopen()


def test_a_run_is_not_continued_with_another_seed_or_other_parts(project):
    project.begin()
    project.reopen(seed="7")
    with pytest.raises(CannotContinue, match="MARTLET_SEED was 7"):
        project.reopen(seed="8")
    with pytest.raises(CannotContinue, match="changed: PARTS"):
        project.reopen(part="second")


def test_a_run_is_not_continued_after_an_edit_that_was_taken_back(project):
    journal = project.begin()
    project.source.write_text("")
    journal.record(Command("good"), [Result("good", Outcome.PASSED)])
    project.source.write_text(SAMPLE)
    with pytest.raises(CannotContinue, match="changed while it ran"):
        project.reopen()

    project.source.write_text("")
    project.begin()
    project.source.write_text(SAMPLE)
    with pytest.raises(CannotContinue, match="were not committed"):
        project.reopen()


def test_half_a_line_costs_only_its_own_results(project):
    journal = project.begin()
    journal.record(Command("torn"), [Result("torn", Outcome.PASSED)])
    journal.path.write_bytes(journal.path.read_bytes()[:-20] + bytes(20))
    project.reopen().record(Command("good"), [Result("good", Outcome.PASSED)])
    assert list(project.reopen().steps) == ["good"]
