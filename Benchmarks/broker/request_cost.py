"""The broker's CPU beside that of the least C server (limit.c), interleaved in one run.

Each round runs every cell on the C server and on Martlet, in turn and then in reverse. What is compared is the server's
CPU time per request; the ratio of a round is taken within the round, and the median of the ratios is printed with its
range. The time in the program itself is printed beside it. That in the kernel varies between rounds for both servers
where the machine is a virtual one: page cache that the host has to find memory for first costs about five times as much
as other. Martlet runs in the page-cache class (flush.messages at Kafka's default), as the C server does. With --beside
another build of Martlet takes the place of the C server.
"""

import contextlib
import statistics
import subprocess
import sys
from types import SimpleNamespace

from benchkit.compiling import compile_c
from benchkit.figures import in_turn
from benchkit.load import CELLS, Generator, unsynced_broker
from benchkit.servers import new_folder
from benchkit.usage import cpu_seconds, cpu_times
from testkit.reserved_ports import reserve_port


@contextlib.contextmanager
def least_server(program, cell):
    port = reserve_port()
    with new_folder() as folder:
        process = subprocess.Popen(
            [program, str(port), folder / "limit.log", str(cell.records)], stdout=subprocess.PIPE
        )
        try:
            process.stdout.readline()
            yield SimpleNamespace(port=port, pid=process.pid)
        finally:
            process.kill()
            process.wait()


def measure(server, generator, cell, requests):
    """The microseconds of CPU for a request, the requests a second, and the microseconds in the program itself."""
    generator.prepare(server.port, cell)
    generator.send(server.port, cell, requests=max(requests // 10, 512))
    total_before = cpu_seconds(server.pid)
    user_before = cpu_times(server.pid)[0]
    seconds = generator.send(server.port, cell, requests)
    total = cpu_seconds(server.pid) - total_before
    user = cpu_times(server.pid)[0] - user_before
    return total / requests * 1e6, requests / seconds, user / requests * 1e6


def add_options(parser):
    parser.add_size("--rounds", 7, tiny=1)
    parser.add_size("--scale", 1.0, tiny=0.02, help="of the work in each measurement")
    parser.add_selection("--cells", CELLS)
    parser.add_argument("--beside", metavar="OTHER_BINARY")


def main(options):
    other = "other" if options.beside else "C"
    binaries = {other: options.beside, "Martlet": options.binary}
    with new_folder() as folder:
        generator = Generator(folder)
        limit = compile_c("broker/limit.c", folder)
        results = {title: {other: [], "Martlet": []} for title in options.cells}
        for round_number in range(options.rounds):
            for title, found in results.items():
                cell = CELLS[title]
                for name, binary in in_turn(binaries.items(), round_number):
                    with unsynced_broker(binary) if binary else least_server(limit, cell) as server:
                        found[name].append(measure(server, generator, cell, int(cell.requests * options.scale)))
            print(f"round {round_number + 1} of {options.rounds}", file=sys.stderr, flush=True)
    print(
        f"{'cell':12} {other + ' us':>8} {'user':>6} {'Martlet us':>11} {'user':>6} {'ratio':>6} {'range':>12} "
        f"{'Martlet/s':>10}"
    )
    for cell, found in results.items():
        ratios = [m[0] / c[0] for m, c in zip(found["Martlet"], found[other])]
        c, m = ([statistics.median(column) for column in zip(*found[name])] for name in (other, "Martlet"))
        print(
            f"{cell:12} {c[0]:8.1f} {c[2]:6.1f} {m[0]:11.1f} {m[2]:6.1f} {statistics.median(ratios):6.2f} "
            f"{min(ratios):5.2f}-{max(ratios):5.2f} {m[1]:10.0f}"
        )
