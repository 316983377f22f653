"""The user instructions and the system calls of one request, which no neighbour of the machine can change.

Instructions: callgrind counts a short and a long run, and the difference is divided by the requests between them. The
binary is stripped for it, as valgrind cannot read Swift's debug information. System calls: strace over one run.
--functions says which functions the instructions are of. Needs valgrind, strace and cc.
"""

import bisect
import collections
import os
import re
import subprocess

from benchkit.load import CELLS, Generator, unsynced_broker
from benchkit.servers import new_folder


def observe(tool, generator, binary, cell, requests, acls=0):
    """Runs a broker to its end, under a tool that writes a file."""
    with unsynced_broker(binary, prefix=tool, acls=acls) as broker:
        generator.prepare(broker.port, cell)
        generator.send(broker.port, cell, requests)


def count(folder, generator, binary, cell, requests, acls):
    """Instructions by function, as callgrind names them."""
    out = folder / f"callgrind.{requests}"
    observe(["valgrind", "--tool=callgrind", f"--callgrind-out-file={out}"], generator, binary, cell, requests, acls)
    text = subprocess.run(["callgrind_annotate", "--threshold=100", out], capture_output=True, text=True).stdout
    counts = collections.Counter()
    for line in text.splitlines():
        found = re.match(r"\s*([\d,]+) .*?:(\S+)(?: \[|$)", line)
        if found and not line.rstrip().endswith("TOTALS"):
            counts[found[2].split("'")[0].rsplit(":", 1)[-1]] += int(found[1].replace(",", ""))
    return counts


class Symbols:
    """Names for the addresses in a stripped binary, by the one that it was made of."""

    def __init__(self, binary):
        lines = (
            line.split() for line in subprocess.run(["nm", binary], capture_output=True, text=True).stdout.splitlines()
        )
        self.all = sorted((int(line[0], 16), line[2]) for line in lines if len(line) == 3 and line[1] in "tTwW")
        self.addresses = [address for address, _ in self.all]

    def name(self, place):
        if not place.startswith("0x"):
            return place
        at = bisect.bisect_right(self.addresses, int(place, 16)) - 1
        return self.all[at][1] if at >= 0 else place


def instructions(folder, generator, stripped, cell, options):
    few = count(folder, generator, stripped, cell, options.few, options.acls)
    many = count(folder, generator, stripped, cell, options.many, options.acls)
    symbols = Symbols(options.binary)
    by_name = collections.Counter()
    for place in many.keys() | few.keys():
        by_name[symbols.name(place)] += many[place] - few[place]
    total = sum(by_name.values()) / (options.many - options.few)
    top = by_name.most_common(options.functions)
    plain = (
        subprocess.run(
            ["swift", "demangle", "--simplified"],
            input="\n".join(name for name, _ in top),
            capture_output=True,
            text=True,
        ).stdout.splitlines()
        if top
        else []
    )
    for (_, number), name in zip(top, plain):
        print(f"    {number / (options.many - options.few):8.0f}  {name[:110]}")
    return total


def system_calls(folder, generator, cell, options):
    """Calls of a kind per request."""
    totals = []
    for requests in (options.few, options.many):
        out = folder / f"strace.{requests}"
        observe(["strace", "-f", "-c", "-o", out], generator, options.binary, cell, requests)
        lines = (line.split() for line in out.read_text().splitlines())
        totals.append(
            {line[-1]: int(line[3]) for line in lines if len(line) >= 5 and line[3].isdigit() and line[-1] != "total"}
        )
    few, many = totals
    return {name: (calls - few.get(name, 0)) / (options.many - options.few) for name, calls in many.items()}


def add_options(parser):
    parser.add_selection("--cells", CELLS)
    parser.tiny_defaults["cells"] = ["produce-1k"]
    parser.add_size("--few", 1_000, tiny=100, help="requests in the short run")
    parser.add_size("--many", 20_000, tiny=500, help="requests in the long run")
    parser.add_size("--functions", 0, tiny=3, help="list so many of the most costly functions")
    parser.add_argument(
        "--acls", type=int, default=0, help="count instructions with an authorizer that has this many rules"
    )


def main(options):
    os.environ["SWIFT_DETERMINISTIC_HASHING"] = "1"
    with new_folder() as folder:
        generator = Generator(folder)
        stripped = folder / "martlet"
        subprocess.run(["strip", "-o", stripped, options.binary], check=True)
        for cell in options.cells:
            total = instructions(folder, generator, stripped, CELLS[cell], options)
            calls = system_calls(folder, generator, CELLS[cell], options)
            listed = ", ".join(
                f"{name} {number:.2f}"
                for name, number in sorted(calls.items(), key=lambda item: -item[1])
                if number >= 0.01
            )
            print(
                f"{cell:12} {total:8.0f} instructions, {sum(calls.values()):.2f} system calls a request: {listed}",
                flush=True,
            )
