#!/usr/bin/env python3
"""The broker's CPU beside that of the least C server (limit.c), interleaved in one run.

    Benchmarks/run.py [--rounds N] [--binary .build/release/martlet] [--beside OTHER_BINARY]
                      [--cells produce-64k,produce-16k,produce-1k,fetch-64k]

Each round runs every cell on the C server and on Martlet, in turn and then in reverse. What is compared is the server's
CPU time per request; the ratio of a round is taken within the round, and the median of the ratios is printed with its
range. The time in the program itself is printed beside it. That in the kernel varies between rounds for both servers
where the machine is a virtual one: page cache that the host has to find memory for first costs about five times as much
as other. Martlet runs in the page-cache class (flush.messages at Kafka's default), as the C server does. With --beside
another build of Martlet takes the place of the C server.
"""

import argparse
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
import time

from testkit import brokers
from testkit.paths import RELEASE_BINARY
from testkit.reserved_ports import reserve_port

HERE = pathlib.Path(__file__).resolve().parent
PAGE_CACHE = {"log.flush.interval.messages": (1 << 63) - 1}

CELLS = {
    # name: kind, batch bytes, records, connections, in flight, requests
    "produce-64k": ("produce", 65_000, 64, 4, 5, 20_000),
    "produce-16k": ("produce", 16_000, 16, 4, 5, 60_000),
    "produce-1k": ("produce", 1_100, 1, 4, 5, 200_000),
    "fetch-64k": ("fetch", 65_000, 64, 4, 1, 40_000),
}


def use_martlet(binary=RELEASE_BINARY):
    """Makes the test kit run this binary, and with the default number of shards, unlike in the tests."""
    brokers.Martlet.binary = binary
    brokers.Martlet.base_settings = {}


def build(folder):
    crc = HERE.parent / "Sources/System/CMartletSystem/crc32c.c"
    include = HERE.parent / "Sources/System/CMartletSystem/include"
    for name in ("limit", "load"):
        subprocess.run(
            ["cc", "-O2", "-D_GNU_SOURCE", f"-I{include}", "-o", folder / name, HERE / f"{name}.c", crc], check=True
        )


def cpu_times(pid):
    """Seconds in the program itself and in the kernel."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return int(fields[11]) / os.sysconf("SC_CLK_TCK"), int(fields[12]) / os.sysconf("SC_CLK_TCK")


def cpu_seconds(pid):
    return sum(cpu_times(pid))


def precise_cpu_seconds(pid):
    """By the clock that clock_getcpuclockid names: the ticks of /proc are too coarse for short rounds."""
    return time.clock_gettime(~pid << 3 | 2)


class Limit:
    def __init__(self, folder, binary, records):
        self.port = reserve_port()
        self.file = folder / "limit.log"
        self.process = subprocess.Popen(
            [folder / "limit", str(self.port), self.file, str(records)], stdout=subprocess.PIPE, text=True
        )
        self.process.stdout.readline()

    def stop(self):
        self.process.kill()
        self.process.wait()
        self.file.unlink()


class Martlet:
    def __init__(self, folder, binary, records):
        self.data = tempfile.TemporaryDirectory(dir=folder)
        self.process = subprocess.Popen(
            [
                binary,
                "server",
                "--listen",
                "127.0.0.1:0",
                "--data",
                self.data.name,
                "--set",
                "log.flush.interval.messages=9223372036854775807",
            ],
            stdout=subprocess.PIPE,
            text=True,
        )
        self.port = int(self.process.stdout.readline().rsplit(":", 1)[1])
        subprocess.run(
            [binary, "topic", "create", "t", "--bootstrap", f"127.0.0.1:{self.port}"],
            check=True,
            stdout=subprocess.DEVNULL,
        )

    def stop(self):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        self.data.cleanup()


def load(folder, port, cell, kind=None, requests=None):
    default_kind, size, records, connections, in_flight, default_requests = cell
    out = subprocess.run(
        [
            folder / "load",
            str(port),
            kind or default_kind,
            "t",
            str(size),
            str(records),
            str(connections),
            str(in_flight),
            str(requests or default_requests),
        ],
        capture_output=True,
        text=True,
    )
    if out.returncode != 0:
        sys.exit(f"load failed: {out.stdout} {out.stderr}")
    return float(out.stdout.split()[0])


def measure(server_class, folder, binary, cell):
    server = server_class(folder, binary, cell[2])
    try:
        if cell[0] == "fetch":
            load(folder, server.port, cell, "produce", 512)
        load(folder, server.port, cell, requests=max(cell[5] // 10, 512))
        before = cpu_times(server.process.pid)
        seconds = load(folder, server.port, cell)
        user, system = (now - then for now, then in zip(cpu_times(server.process.pid), before))
        return (user + system) / cell[5] * 1e6, cell[5] / seconds, user / cell[5] * 1e6
    finally:
        server.stop()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--binary", default=str(RELEASE_BINARY))
    parser.add_argument("--cells", default=",".join(CELLS))
    parser.add_argument("--beside")
    options = parser.parse_args()
    other = "other" if options.beside else "C"
    servers = [(other, Martlet if options.beside else Limit, options.beside), ("Martlet", Martlet, options.binary)]
    with tempfile.TemporaryDirectory(dir=HERE.parent) as name:
        folder = pathlib.Path(name)
        build(folder)
        results = {cell: {other: [], "Martlet": []} for cell in options.cells.split(",")}
        for round_number in range(options.rounds):
            for cell in results:
                for name, server_class, binary in servers[::-1] if round_number % 2 else servers:
                    results[cell][name].append(measure(server_class, folder, binary, CELLS[cell]))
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


if __name__ == "__main__":
    main()
