"""Checks the scripts below the working directory that older-files.txt does not list. `make lint` runs this.

Python that is not a test has to be annotated, and is type-checked. Shell scripts and JavaScript are linted.
"""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

OLDER_FILES = Path(__file__).with_name("older-files.txt")
FOLDERS = ".ci Benchmarks Examples Fuzz Sources Tests Tools deploy docs findings packaging".split()
LANGUAGES_BY_SUFFIX = {".py": "python", ".sh": "shell", ".bash": "shell", ".js": "javascript", ".mjs": "javascript"}
LANGUAGES_BY_INTERPRETER = {b"python3": "python", b"sh": "shell", b"bash": "shell", b"node": "javascript"}
SHEBANG = re.compile(rb"#!\S*/(?:env +)?(\w+)")
CHECKERS = {
    "python": ["mypy", "--config-file", str(Path(__file__).with_name("mypy.ini"))],
    "shell": ["shellcheck"],
    "javascript": ["biome", "lint", "--error-on-warnings"],
}


def files() -> Iterator[Path]:
    for folder in FOLDERS:
        for parent, children, names in os.walk(folder):
            children[:] = [name for name in children if not name.startswith(".")]
            yield from (Path(parent, name) for name in names)


def language_of(path: Path) -> str | None:
    if path.suffix or not os.access(path, os.X_OK):
        return LANGUAGES_BY_SUFFIX.get(path.suffix)
    with path.open("rb") as file:
        shebang = SHEBANG.match(file.readline(100))
    return LANGUAGES_BY_INTERPRETER.get(shebang[1]) if shebang else None


def scripts(language: str) -> list[str]:
    """All files that the checker of a language applies to, however old they are."""
    paths = [path for path in files() if language_of(path) == language and not path.is_symlink()]
    return sorted(str(path) for path in paths if language != "python" or path.parts[0] != "Tests")


def passes(command: list[str], paths: list[str]) -> bool:
    if not paths:
        return True
    if shutil.which(command[0]) is None:
        print(f"{command[0]} is not installed, so these files are not checked: {' '.join(paths)}", file=sys.stderr)
        return not os.environ.get("REQUIRE_SERVERS")
    return subprocess.run([*command, *paths]).returncode == 0


def main() -> int:
    older = set(OLDER_FILES.read_text().splitlines())
    results = []
    for language, command in CHECKERS.items():
        new = [path for path in scripts(language) if path not in older]
        results.append(passes(command, new))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
