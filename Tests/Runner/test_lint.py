"""`make lint` leaves out only the Swift files whose result cannot have changed."""

import json
import subprocess

from testkit.paths import ROOT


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
