"""Builds the manual, as `make docs` does."""

import os
import subprocess

from testkit.paths import ROOT, TESTS
from testkit.programs import need_program


def build(site, repository=ROOT):
    """Writes the manual of a repository into the folder `site`, and returns the CompletedProcess of MkDocs."""
    python = need_program(ROOT / ".build/mkdocs/bin/python")
    command = [python, "-B", "-m", "mkdocs", "build", "-f", repository / "Tools/Manual/mkdocs.yml", "-d", site]
    return subprocess.run(command, env=os.environ | {"PYTHONPATH": str(TESTS)}, text=True, capture_output=True)
