"""What the stream and the batch agree on. A sale's key is its shop, and its timestamp is when it was made."""

import json
import os
import re
import subprocess
from pathlib import Path

BOOTSTRAP = os.environ["BOOTSTRAP"]
DATA = Path(os.environ["DATA"])
WINDOW_MS = 60 * 60 * 1000
# How long after its end a window takes late sales. report.py and Totals.java need a whole number of windows.
GRACE_MS = 2 * WINDOW_MS


def parse(value):
    """The cents and the words of a text like {"item": "iced tea", "cents": 350}, or None if it is not a sale."""
    try:
        sale = json.loads(value)
        cents, words = sale["cents"], re.findall(r"\w+", sale["item"].lower())
    except (ValueError, TypeError, KeyError, AttributeError):
        return None
    return {"cents": cents, "words": words} if type(cents) is int and -(2**31) <= cents < 2**31 else None


def stored(topic):
    """Every record that the topic has now."""
    command = ["martlet", "consume", topic, "--from=beginning", "--until-end", "--json", "--bootstrap", BOOTSTRAP]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        yield from map(json.loads, process.stdout)
    if process.returncode:
        raise SystemExit(f"{topic} could not be read to its end")
