"""Finds the headings and the code blocks of the documents, and runs the blocks as a reader does."""

import os
import re
import subprocess

from testkit.paths import BINARY, ROOT


def prose(page):
    return re.sub(r"(?ms)^```.*?^```", "", page.read_text())


def anchor_of(heading):
    """The anchor that GitHub gives to a heading."""
    return re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")


def anchors(page):
    return {anchor_of(heading) for heading in re.findall(r"(?m)^#+ (.*)", prose(page))}


def code_blocks(page, heading=None):
    """The language and text of each block of a page, or of its section with this heading, such as `## Backups`."""
    text = (ROOT / page).read_text()
    if heading:
        text = text.split(heading, 1)[1].split("\n## ", 1)[0]
    return re.findall(r"^```(\w+)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def shell_blocks(page, heading=None):
    return [text for language, text in code_blocks(page, heading) if language == "sh"]


def run_script(script, timeout=200, **options):
    """Runs commands in bash, and returns the CompletedProcess. All of them have to succeed."""
    done = subprocess.run(
        ["bash", "-euo", "pipefail", "-c", script], text=True, capture_output=True, timeout=timeout, **options
    )
    assert done.returncode == 0, f"{script}\n{done.stdout}\n{done.stderr}"
    return done


def run_script_with_servers(script, folder):
    """Runs commands that start `martlet server` in the background, and returns what they have printed."""
    environment = {"PATH": f"{BINARY.parent}:{os.environ['PATH']}", "HOME": str(folder)}
    # The brokers must end even if a command fails.
    return run_script(f"trap 'kill $(jobs -p) 2>/dev/null' ERR\n{script}", cwd=folder, env=environment).stdout


def checkout(place, broker):
    """A folder in which .build/bin/martlet talks to this broker, as the reader's does to the one on port 9092."""
    command = place / ".build/bin/martlet"
    command.parent.mkdir(parents=True)
    command.write_text(
        "#!/bin/bash\n"
        f'if [ "$1" = server ]; then exec "{BINARY}" "$@"; fi\n'
        f'exec "{BINARY}" "$@" --bootstrap {broker.address}\n'
    )
    command.chmod(0o755)
    return place
