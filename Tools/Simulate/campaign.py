#!/usr/bin/env python3
"""Goes on with the simulation of a model where its last campaign has ended, and updates its row in a file's table.

    campaign.py SIMULATE PAGE MODEL HOURS

HOURS are those of the simulation's clock. There is a process for each processor. A seed that fails ends the campaign.
The row counts the clean seeds before its block, so the next campaign tries that seed again.
"""

import os
import pathlib
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

BLOCK = 8
HEADER = "| model | seeds from 1 to | simulated hours |\n|---|--:|--:|\n"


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


def read_totals(page):
    """For each model in the table, its last seed and its simulated hours."""
    rows = re.findall(r"^\| (\w+) \| (\d+) \| ([\d.]+) \|$", page.read_text(), re.MULTILINE)
    return {model: (int(last), float(hours)) for model, last, hours in rows}


def write_total(page, model, last, hours):
    """Replaces or adds the model's row. The page is read anew, since another model's campaign may have changed it."""
    totals = read_totals(page) | {model: (last, hours)}
    rows = "".join(f"| {name} | {seed} | {total:.1f} |\n" for name, (seed, total) in sorted(totals.items()))
    before, table_and_rest = page.read_text().split(HEADER)
    rest = re.sub(r"\A(\|.*\n)*", "", table_and_rest)
    page.write_text(before + HEADER + rows + rest)


def main():
    simulate, page, model, wanted = sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3], 3600 * float(sys.argv[4])
    earlier_seeds, earlier_hours = read_totals(page).get(model, (0, 0.0))
    first = earlier_seeds + 1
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
        total_hours = earlier_hours + hours
        print(f"seeds {first} to {last} are clean: {hours:.1f} simulated hours, {total_hours:.1f} in all")
        write_total(page, model, last, total_hours)
    sys.exit(len(clean) < len(blocks))


if __name__ == "__main__":
    main()
