#!/usr/bin/env python3
"""Goes on with the simulation of a model where its last campaign has ended, and adds a row to the table that ends a
file.

    campaign.py SIMULATE TABLE MODEL HOURS

HOURS are those of the simulation's clock. There is a process for each processor. A seed that fails ends the campaign.
The row has the clean seeds before its block, so the next campaign tries that seed again.
"""

import datetime
import os
import pathlib
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

BLOCK = 8


def run(simulate, model, first):
    """The simulated seconds of a block of seeds; None if one of them fails or does not end."""
    done = subprocess.run(
        ["timeout", "3600", simulate, model, str(first), str(BLOCK)],
        text=True,
        capture_output=True,
        env=os.environ | {"SWIFT_DETERMINISTIC_HASHING": "1"},
    )
    print(done.stdout + done.stderr, end="", flush=True)
    if done.returncode != 0:
        print(f"the seeds from {first} on have ended with status {done.returncode}")
        return None
    return int(re.search(r"(\d+) s simulated", done.stdout)[1])


def main():
    simulate, table, model, wanted = sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3], 3600 * float(sys.argv[4])
    rows = re.findall(rf"^\| [\d-]+ \| \S+ \| {model} \| \d+ \| (\d+) \| ([\d.]+) \|$", table.read_text(), re.MULTILINE)
    first = int(rows[-1][0]) + 1 if rows else 1
    commit = subprocess.run(
        ["git", "describe", "--always", "--dirty", "--exclude=*"], text=True, capture_output=True
    ).stdout.strip()
    processors = len(os.sched_getaffinity(0))
    blocks, clean = [], []
    with ThreadPoolExecutor(processors) as pool:
        while len(clean) < len(blocks) or sum(clean) < wanted:
            while len(blocks) < len(clean) + processors and sum(clean) < wanted:
                blocks.append(pool.submit(run, simulate, model, first + len(blocks) * BLOCK))
            seconds = blocks[len(clean)].result()
            if seconds is None:
                break
            clean.append(seconds)
    last, hours = first + len(clean) * BLOCK - 1, sum(clean) / 3600
    if clean:
        with table.open("a") as file:
            file.write(f"| {datetime.date.today()} | {commit} | {model} | {first} | {last} | {hours:.1f} |\n")
        print(
            f"seeds {first} to {last} are clean: {hours:.1f} simulated hours, "
            f"{hours + sum(float(row[1]) for row in rows):.1f} in all"
        )
    sys.exit(len(clean) < len(blocks))


if __name__ == "__main__":
    main()
