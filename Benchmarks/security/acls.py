#!/usr/bin/env python3
"""The CPU of a whole request, the kernel's part included, with ACLs and without an authorizer.

    Benchmarks/acls.py [--binary .build/release/martlet] [--cell produce-1k] [--acls 10000] [--starts 12] [--rounds 6]

Three brokers run side by side, and take short loads in every order. The third has no authorizer either: its ratio to
the first shows how much of a difference is chance.
"""

import argparse
import contextlib
import itertools
import pathlib
import statistics
import tempfile

import instructions
import run
from testkit.paths import RELEASE_BINARY


def measure(folder, options):
    """For each round the microseconds of a request at the three brokers."""
    cell = run.CELLS[options.cell]
    requests = cell[5] // 10
    with contextlib.ExitStack() as stack:
        servers = [
            stack.enter_context(instructions.prepared([], folder, options.binary, cell, requests, acls))
            for acls in (0, options.acls, 0)
        ]
        for order in itertools.islice(itertools.cycle(itertools.permutations(servers)), options.rounds):
            costs = {}
            for server in order:
                before = run.precise_cpu_seconds(server.process.pid)
                run.load(folder, server.port, cell, requests=requests)
                costs[server] = (run.precise_cpu_seconds(server.process.pid) - before) / requests * 1e6
            yield [costs[server] for server in servers]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", default=str(RELEASE_BINARY))
    parser.add_argument("--cell", default="produce-1k", choices=run.CELLS)
    parser.add_argument("--acls", type=int, default=10_000)
    parser.add_argument("--starts", type=int, default=12)
    parser.add_argument("--rounds", type=int, default=6, help="after each start")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=run.HERE.parent) as name:
        folder = pathlib.Path(name)
        run.build(folder)
        rounds = [costs for _ in range(options.starts) for costs in measure(folder, options)]
    print(f"{'without an authorizer':22} {statistics.median(costs[0] for costs in rounds):6.2f} us")
    for place, name in (1, f"with {options.acls} ACLs"), (2, "without, once more"):
        lower, median, upper = statistics.quantiles(costs[place] / costs[0] for costs in rounds)
        print(
            f"{name:22} {statistics.median(costs[place] for costs in rounds):6.2f} us, "
            f"ratio {median:.3f} (quartiles {lower:.3f}-{upper:.3f})"
        )


if __name__ == "__main__":
    main()
