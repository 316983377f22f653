"""The CPU of a whole request, the kernel's part included, with ACLs and without an authorizer.

Three brokers run side by side, and take short loads in every order. The third has no authorizer either: its ratio to
the first shows how much of a difference is chance.
"""

import contextlib
import itertools
import os
import statistics

from benchkit.load import CELLS, Generator, unsynced_broker
from benchkit.servers import new_folder
from benchkit.usage import cpu_seconds


def measure(generator, options):
    """For each round the microseconds of a request at the three brokers."""
    cell = CELLS[options.cell]
    requests = int(cell.requests * options.scale)
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(unsynced_broker(options.binary, acls=acls)) for acls in (0, options.acls, 0)]
        for server in servers:
            generator.prepare(server.port, cell)
            generator.send(server.port, cell, requests)
        for order in itertools.islice(itertools.cycle(itertools.permutations(servers)), options.rounds):
            costs = {}
            for server in order:
                before = cpu_seconds(server.pid)
                generator.send(server.port, cell, requests)
                costs[server] = (cpu_seconds(server.pid) - before) / requests * 1e6
            yield [costs[server] for server in servers]


def add_options(parser):
    parser.add_argument("--cell", default="produce-1k", choices=CELLS)
    parser.add_size("--scale", 0.1, tiny=0.005, help="the share of the cell's requests in each measurement")
    parser.add_size("--acls", 10_000, tiny=10)
    parser.add_size("--starts", 12, tiny=1)
    parser.add_size("--rounds", 6, tiny=2, help="after each start")


def main(options):
    os.environ["SWIFT_DETERMINISTIC_HASHING"] = "1"
    with new_folder() as folder:
        generator = Generator(folder)
        rounds = [costs for _ in range(options.starts) for costs in measure(generator, options)]
    print(f"{'without an authorizer':22} {statistics.median(costs[0] for costs in rounds):6.2f} us")
    for place, name in (1, f"with {options.acls} ACLs"), (2, "without, once more"):
        lower, median, upper = statistics.quantiles(costs[place] / costs[0] for costs in rounds)
        print(
            f"{name:22} {statistics.median(costs[place] for costs in rounds):6.2f} us, "
            f"ratio {median:.3f} (quartiles {lower:.3f}-{upper:.3f})"
        )
