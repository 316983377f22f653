"""Prints the newest log lines that have all of the words."""

import argparse
import time

from stores import chosen_store

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("words", nargs="+")
parser.add_argument("--limit", type=int, default=10)
arguments = parser.parse_args()

with chosen_store() as store:
    lines = store.search(arguments.words, arguments.limit)
for line in reversed(lines):
    text = f"{line.service} {line.level}: {line.message}"
    # Strangers write parts of a log, and must not get to steer the terminal.
    print(time.strftime("%T", time.localtime(line.time_ms / 1000)), text if text.isprintable() else repr(text))
more = "; --limit shows older ones" if len(lines) == arguments.limit else ""
print(f"({len(lines)} from {store.name}{more})")
