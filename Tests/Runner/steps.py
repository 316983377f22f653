"""The processes that a tier runs. Each writes to a log of its own, and is judged by its exit status and its report."""

import contextlib
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path

from results import Outcome, Result, SwiftEvents, count, read_junit

ROOT = Path(__file__).resolve().parents[2]
PYTHON = os.path.relpath(sys.executable, ROOT)
# The exit status by which a command says that it cannot run here, as in Automake. Its last line is the reason.
SKIP_STATUS = 77
# Runs its arguments, and reports a missing program as any other failure. Its input is a pipe from the runner, which
# ends if the runner is killed. It then kills the step's processes, which would otherwise disturb the next run.
LAUNCHER = """
exec 3<&0 </dev/null
( (read -r _ <&3; kill -KILL 0) & )
exec "$@" 3<&-
"""


def usable_processors():
    """Those that this process may run on, within a container's quota. At most 4, as all tests share one disk."""
    limits = [4, len(os.sched_getaffinity(0))]
    with contextlib.suppress(OSError, ValueError):
        quota, period = map(int, Path("/sys/fs/cgroup/cpu.max").read_text().split())
        limits.append(max(1, quota // period))
    return min(limits)


PROCESSORS = usable_processors()


def take_idle_priority():
    """From now on, this process and its children run only while no other process wants the processor."""
    os.setpriority(os.PRIO_PROCESS, 0, 19)
    # Some sandboxes have no scheduling policies.
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))


class Command:
    """A process that counts as one test.

    `variables` are added to the environment; the value None removes one. After `timeout` seconds the process is killed,
    and fails. A step that `is_preparation` makes files for the later steps of its part, so it is repeated with them.
    """

    def __init__(self, name, *command, timeout=3600, has_idle_priority=False, is_preparation=False, **variables):
        self.name = name
        self.command = [*map(str, command)]
        self.timeout = timeout
        self.has_idle_priority = has_idle_priority
        self.is_preparation = is_preparation
        self.variables = variables
        self.log = self.journal = self.process = self.started = None

    def start(self, folder, journal):
        """`journal` is None if the results must not be kept."""
        self.journal = journal
        self.log = folder / f"{self.name}.log"
        if self.log.exists():
            attempts = len(list(folder.glob(f"{self.log.name}*")))
            self.log.rename(f"{self.log}.{attempts}")
        environment = {name: value for name, value in (os.environ | self.variables).items() if value is not None}
        self.started = time.monotonic()
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(
                ["sh", "-c", LAUNCHER, "sh", *self.command, *self.report_options()],
                cwd=ROOT,
                env=environment,
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=subprocess.STDOUT,
                process_group=0,
                preexec_fn=take_idle_priority if self.has_idle_priority else None,
            )

    @property
    def seconds(self):
        return time.monotonic() - self.started

    def has_ended(self):
        return self.process.poll() is not None or self.seconds > self.timeout

    def kill(self):
        """Kills the process, and the servers that it may have left behind."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.process.stdin.close()

    def interrupt(self):
        """Gives the process some seconds to clean up, as after Ctrl-C."""
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(self.process.pid, signal.SIGINT)
            self.process.wait(10)
        self.kill()

    def finish(self):
        """The results of a process that has ended. If it has failed, so has at least one of them."""
        status = self.process.poll()
        self.kill()
        if status == SKIP_STATUS:
            return [Result(self.name, Outcome.SKIPPED, self.seconds, self.output(1))]
        results, problem = self.read_report()
        if status is None:
            problem = f"killed after {self.timeout} s. {problem}"
        elif status != 0 and (problem or not count(results, Outcome.FAILED)):
            problem = f"ended with status {status}. {problem}"
        if problem:
            return [
                *results,
                Result(self.name, Outcome.FAILED, self.seconds, f"{self.line} {problem}\n{self.diagnosis()}"),
            ]
        return results or [Result(self.name, Outcome.PASSED, self.seconds)]

    @property
    def line(self):
        """The command as one would type it."""
        return shlex.join(
            [*(f"{name}={value}" for name, value in self.variables.items() if value is not None), *self.command]
        )

    def output(self, lines):
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-lines:])

    def diagnosis(self):
        """The end of the log, and what a sanitizer has found anywhere in it."""
        findings = re.findall(r"^SUMMARY: \w+Sanitizer.*", self.log.read_text(errors="replace"), re.MULTILINE)
        return "\n".join([self.output(60), *dict.fromkeys(findings), f"The whole log: {self.log}"])

    def progress(self):
        return self.output(1)

    def failure_details(self):
        """What the log has about failed tests, beyond the reasons in their results."""
        return ""

    def report_options(self):
        return []

    def read_report(self):
        """The results of single tests, and a sentence if the report shows that the run as a whole has failed."""
        return [], ""


class SwiftTests(Command):
    """The `expected` Swift tests of `program` that match `pattern`.

    They run serially: only then are the reported durations theirs.
    """

    def __init__(self, name, program, pattern, expected, timeout=1800, **variables):
        super().__init__(
            name,
            program,
            "--testing-library",
            "swift-testing",
            "--no-parallel",
            "--filter",
            pattern,
            timeout=timeout,
            **variables,
        )
        self.expected = expected

    @property
    def report(self):
        return self.log.with_suffix(".jsonl")

    def report_options(self):
        self.report.unlink(missing_ok=True)
        return ["--event-stream-version", "0", "--event-stream-output-path", self.report]

    def progress(self):
        events = SwiftEvents(self.report)
        return f"{len(events.results)} of {len(events.functions)} tests"

    def read_report(self):
        events = SwiftEvents(self.report)
        if not events.has_ended:
            return events.results, f"These tests have not ended: {', '.join(events.unfinished[:20]) or 'none'}."
        found = len(events.functions)
        return (
            events.results,
            "" if found == self.expected else f"The filter has selected {found} tests instead of {self.expected}.",
        )


class Pytest(Command):
    """The tests below `paths` that the expression `markers` selects, in `workers` processes."""

    def __init__(self, name, paths, markers, workers=PROCESSORS, **variables):
        super().__init__(
            name,
            PYTHON,
            "-m",
            "pytest",
            "-n",
            workers,
            "-m",
            markers,
            *paths,
            *shlex.split(os.environ.get("PYTEST_FLAGS", "")),
            # Without cached bytecode, each worker rewrites the assertions of all test files, which takes seconds.
            PYTHONDONTWRITEBYTECODE=None,
            **variables,
        )

    @property
    def report(self):
        return self.log.with_suffix(".xml")

    def report_options(self):
        self.report.unlink(missing_ok=True)
        return ["-o", "console_output_style=count", "-v", f"--junitxml={self.report}", *self.journal_options()]

    def journal_options(self):
        if not self.journal:
            return []
        passed = self.log.with_suffix(".passed-before.json")
        passed.write_text(json.dumps([result.name for result in self.journal.passed_tests(self)]))
        return [
            "-p",
            "Runner.journal_plugin",
            f"--journal={self.journal.path}",
            f"--journal-step={self.name}",
            f"--passed-before={passed}",
        ]

    def progress(self):
        done = re.findall(r"^\[gw\d+\] \[ *(\d+)/(\d+)\] (\w+)", self.log.read_text(errors="replace"), re.MULTILINE)
        failed = sum(outcome in ("FAILED", "ERROR") for *_, outcome in done)
        return f"{done[-1][0]} of {done[-1][1]} tests, {failed} failed" if done else "no test has ended yet"

    def failure_details(self):
        details = re.search(
            r"^=+ (ERRORS|FAILURES) =+$.*?(?=^-+ generated xml file)", self.log.read_text(errors="replace"), re.M | re.S
        )
        return details[0] if details else ""

    def read_report(self):
        results = read_junit(self.report)
        if self.journal and self.report.exists():
            repeated = {result.name for result in results}
            results += [result for result in self.journal.passed_tests(self) if result.name not in repeated]
        return results, "" if results else "No test has run: is the selected one in another tier?"
