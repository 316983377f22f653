"""Where the repository and its programs are. The variable MARTLET_BINARY replaces both binaries."""

import os
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
ROOT = TESTS.parent
JAVA_SOURCES = TESTS / "testkit/java"
# What the tests run.
BINARY = Path(os.environ.get("MARTLET_BINARY", ROOT / ".build/bin/martlet")).absolute()
# What the benchmarks measure, and what the packages contain.
RELEASE_BINARY = Path(os.environ.get("MARTLET_BINARY", ROOT / ".build/release/martlet")).absolute()
# The folder with the products of `make build-tests`, such as ClientExerciser.
CLIENT_BUILD = Path(os.environ.get("CLIENT_BUILD", ROOT / ".build/bin"))
