"""`make lint` leaves out only the Swift files whose result cannot have changed, and the scripts that it lists."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from testkit.paths import ROOT
from testkit.selection import need

UNTYPED = "def double(number):\n    return number * 2\n"
TYPED = "def double(number: int) -> int:\n    return number * 2\n"


def test_a_file_is_checked_again_after_a_failure_an_edit_or_a_change_of_the_rules(tmp_path):
    def passes(indentation, required):
        (tmp_path / "Sources/A b.swift").write_text(f"enum Answer {{\n{' ' * indentation}case yes\n}}\n")
        (tmp_path / ".swift-format").write_text(json.dumps({"version": 1, "indentation": {"spaces": required}}))
        return subprocess.run([ROOT / "Tools/lint-swift", "Sources"], cwd=tmp_path).returncode == 0

    (tmp_path / "Sources").mkdir()
    assert passes(indentation=4, required=4)
    assert not passes(indentation=2, required=4)
    assert not passes(indentation=2, required=4)
    assert passes(indentation=4, required=4)
    assert not passes(indentation=4, required=2)


def test_fix_formats_a_file_that_does_not_pass(tmp_path):
    source = tmp_path / "Answer.swift"
    source.write_text("enum Answer {\n  case yes\n}\n")
    (tmp_path / ".swift-format").write_text(json.dumps({"version": 1, "indentation": {"spaces": 4}}))
    subprocess.run([ROOT / "Tools/lint-swift", "--fix", source.name], cwd=tmp_path, check=True)
    assert source.read_text() == "enum Answer {\n    case yes\n}\n"


def passes_as_a_new_file(folder, checker, name, text):
    search_path = need("LINTERS_PATH")
    if shutil.which(checker, path=search_path) is None:
        pytest.skip(f"{checker} is not installed")
    file = folder / name
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    file.chmod(0o755)
    command = [sys.executable, ROOT / "Tools/Lint/new_files.py"]
    return subprocess.run(command, cwd=folder, env=os.environ | {"PATH": search_path}).returncode == 0


@pytest.mark.parametrize(
    ("checker", "name", "right", "wrong"),
    [
        ("mypy", "Tools/new.py", TYPED, UNTYPED),
        ("mypy", "Tools/new.py", TYPED, TYPED.replace("-> int", "-> str")),
        ("shellcheck", "packaging/new", '#!/usr/bin/env bash\nrm "$1"\n', "#!/usr/bin/env bash\nrm $1\n"),
        ("shellcheck", "Tests/new.sh", '#!/bin/sh\nrm "$1"\n', "#!/bin/sh\nrm $1\n"),
        ("biome", "Sources/new.js", "export const one = 1;\n", "export const one = 1;\none = 2;\n"),
    ],
    ids=["annotations", "types", "shebang", "shell test", "javascript"],
)
def test_a_new_script_is_checked(tmp_path, checker, name, right, wrong):
    assert passes_as_a_new_file(tmp_path, checker, name, right)
    assert not passes_as_a_new_file(tmp_path, checker, name, wrong)


@pytest.mark.parametrize("name", ["Tests/test_new.py", "Benchmarks/run.py"])
def test_tests_and_older_files_need_no_annotations(tmp_path, name):
    assert passes_as_a_new_file(tmp_path, "mypy", name, UNTYPED)
