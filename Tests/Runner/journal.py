"""What a run of a tier has found so far, so that the run can be continued after an interruption.

The journal is a file with a JSON object in each line. The first has the seed and the conditions of the run. Each other
one has the result of a single test, the results of a whole step, or the reason why the run cannot be continued.
"""

import dataclasses
import hashlib
import json
import os
import re
import shutil
import subprocess
from collections import defaultdict

from results import Outcome, Result, count

FILE_NAME = "journal.jsonl"
# A variable can change what is tested if these sources name it, or if it is a setting of one of the tools.
SOURCES_OF_TESTS = ["Makefile", "Package.swift", "Benchmarks", "Examples", "Fuzz", "Tests", "Tools", "packaging"]
TOOL_VARIABLES = r"(MARTLET|KAFKA|PYTEST|SWIFT)_\w+|\wSAN_OPTIONS|PYTHONOPTIMIZE"
# Those of the login session and of make. The seed and the parts are compared separately.
IGNORED_VARIABLES = {
    *("COLUMNS", "DISPLAY", "HOSTNAME", "LINES", "PATH", "PWD", "SHELL", "TERM"),
    *("MAKEFLAGS", "MAKELEVEL", "MFLAGS", "MARTLET_SEED", "PARTS"),
}


class CannotContinue(Exception):
    """Its message is the reason."""


class Checkout:
    """The sources that are tested."""

    def __init__(self, root):
        self.root = root

    def git(self, *arguments):
        return subprocess.run(["git", "--no-optional-locks", *arguments], cwd=self.root, text=True, capture_output=True)

    def commit(self, ignores_new_files=False):
        """The commit that the files are equal to. None if there are uncommitted changes, or there is no repository."""
        status = self.git("status", "--porcelain", f"--untracked-files={'no' if ignores_new_files else 'normal'}")
        if status.returncode != 0 or status.stdout:
            return None
        return self.git("rev-parse", "HEAD").stdout.strip()

    def conditions(self, parts):
        """Everything except the seed that decides what the named parts test, by a name for messages."""
        candidates = [name for name in os.environ if name.isupper() and name not in IGNORED_VARIABLES]
        search = ["grep", "-I", "-h", "--only-matching", "--word-regexp", "--fixed-strings"]
        named = self.git(*search, *(f"-e{name}" for name in candidates), "--", *SOURCES_OF_TESTS).stdout.split()
        variables = [name for name in candidates if name in named or re.fullmatch(TOOL_VARIABLES, name)]
        return {
            "the commit": self.commit(),
            "the compiler": fingerprint(shutil.which("swift") or ""),
            "PARTS": parts,
            **{name: fingerprint(os.environ[name]) for name in variables},
        }


def fingerprint(value):
    """A hash, since a value may be a secret. If the value names a file, the hash changes with that file."""
    if os.path.isfile(value):
        status = os.stat(value)
        value += f" {status.st_size} {status.st_mtime_ns}"
    return hashlib.sha256(os.fsencode(value)).hexdigest()


class Journal:
    """The journal in a folder of results. It answers for what was in the file when it was opened."""

    @classmethod
    def begin(cls, folder, checkout, parts, seed):
        """Empties the folder for a new run of the named parts."""
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        (folder / FILE_NAME).write_text(json.dumps({"seed": seed, "conditions": checkout.conditions(parts)}))
        journal = cls(folder, checkout)
        if journal.commit is None:
            journal.close("it has tested files that were not committed")
        return journal

    @classmethod
    def reopen(cls, folder, checkout, parts, seed=None):
        """Raises CannotContinue unless the folder has an interrupted run that has tested the same things."""
        journal = cls(folder, checkout)
        if journal.closing_reason:
            raise CannotContinue(journal.closing_reason)
        if checkout.commit() is None:
            raise CannotContinue("there are uncommitted changes")
        if seed and seed != journal.seed:
            raise CannotContinue(f"its MARTLET_SEED was {journal.seed}")
        now = checkout.conditions(parts)
        changed = [name for name in now | journal.conditions if now.get(name) != journal.conditions.get(name)]
        if changed:
            raise CannotContinue(f"this has changed: {', '.join(changed)}")
        return journal

    def __init__(self, folder, checkout):
        self.path = folder / FILE_NAME
        self.checkout = checkout
        entries = list(read_entries(self.path))
        if not entries or "seed" not in entries[0]:
            raise CannotContinue(f"{folder} has no journal")
        self.seed = entries[0]["seed"]
        self.conditions = entries[0]["conditions"]
        self.commit = self.conditions["the commit"]
        self.closing_reason = None
        # By step: the results with which it has ended, and the latest result of each test.
        self.steps = {}
        self.tests = defaultdict(dict)
        self.failed_names = set()
        for entry in entries[1:]:
            self.replay(entry)

    def replay(self, entry):
        if "closed" in entry:
            self.closing_reason = entry["closed"]
            return
        results = [Result(**fields | {"is_kept": True}) for fields in entry["results"]]
        if entry["has_ended"]:
            self.steps[entry["step"]] = results
        self.tests[entry["step"]] |= {result.name: result for result in results}
        self.failed_names |= {result.name for result in results if result.outcome == Outcome.FAILED}

    def has_passed(self, step):
        results = self.steps.get(step.name, [])
        return count(results, Outcome.PASSED) > 0 and count(results, Outcome.FAILED) == 0

    def passed_tests(self, step):
        return [result for result in self.tests[step.name].values() if result.outcome == Outcome.PASSED]

    def record(self, step, results):
        """Notes that the step has ended."""
        self.check_sources()
        self.append({"step": step.name, "has_ended": True, "results": [*map(dataclasses.asdict, results)]})

    def check_sources(self):
        """Closes the journal if the sources were edited. Tests may have temporary files in the checkout."""
        if not self.closing_reason and self.checkout.commit(ignores_new_files=True) != self.commit:
            self.close("the sources have changed while it ran")

    def close(self, reason):
        """From now on the run cannot be continued."""
        if not self.closing_reason:
            self.closing_reason = reason
            self.append({"closed": reason}, syncs=True)

    def append(self, entry, syncs=False):
        # The line break comes first, since a power loss may have left half a line.
        with open(self.path, "ab", buffering=0) as file:
            file.write(f"\n{json.dumps(entry)}".encode())
            if syncs:
                os.fsync(file.fileno())


def read_entries(path):
    """Leaves out damaged lines. The tests in them then run again."""
    for line in path.read_bytes().split(b"\n") if path.exists() else []:
        try:
            yield json.loads(line)
        except ValueError:
            continue
