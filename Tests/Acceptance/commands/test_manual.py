"""The manual can be built, but not with a broken link."""

import shutil

import pytest

from testkit import manuals
from testkit.paths import ROOT

pytestmark = pytest.mark.martlet


@pytest.mark.gate
def test_the_manual_has_the_commands_and_the_settings(tmp_path):
    done = manuals.build(tmp_path)
    assert done.returncode == 0, done.stderr
    assert "--replication-factor" in (tmp_path / "commands/topic/index.html").read_text()
    assert '<h3 id="mininsyncreplicas">' in (tmp_path / "docs/operate/CONFIGURATION/index.html").read_text()


@pytest.mark.nightly
@pytest.mark.parametrize(
    "valid, broken, message",
    [
        ("PAGE.md#a-page", "ABSENT.md#a-page", "ABSENT.md"),
        ("[page](PAGE.md)", "", "PAGE.md"),
        ("PAGE.md#a-page", "PAGE.md#absent", "#absent"),
        ("(#index)", "(#absent)", "#absent"),
        ("picture.svg", "absent.svg", "absent.svg"),
        ("hooks.py", "absent.py", "no such file"),
        ("NOTES.md#notes", "NOTES.md#absent", "no such heading"),
    ],
)
def test_a_broken_or_missing_link_fails_the_build(tmp_path, valid, broken, message):
    files = {
        "../NOTES.md": "# Notes",
        "README.md": "# Index\n\n[page](PAGE.md) [heading](PAGE.md#a-page) [top](#index)",
        "PAGE.md": "# A page\n\n![](picture.svg) [code](../Tools/Manual/hooks.py) [notes](../NOTES.md#notes)",
        "picture.svg": "<svg/>",
    }
    shutil.copytree(ROOT / "Tools/Manual", tmp_path / "Tools/Manual")
    (tmp_path / "docs").mkdir()
    for path, text in files.items():
        (tmp_path / "docs" / path).write_text(text.replace(valid, broken))
    done = manuals.build(tmp_path / "site", repository=tmp_path)
    assert done.returncode != 0
    assert "Aborted with 1 warnings" in done.stdout + done.stderr
    assert message in done.stderr
