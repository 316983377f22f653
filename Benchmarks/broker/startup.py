#!/usr/bin/env python3
"""How soon a new broker is ready: in the image beside Apache Kafka, and as the pytest fixture. Also the image's size.

    make dist image ENGINE=podman
    KAFKA_HOME=DIRECTORY Benchmarks/startup.py [--rounds 5]

Each time runs from the start of the command to the line that says that the broker is ready. Martlet's is taken inside
the container, and includes the entry point and the formatting of an empty volume. Kafka runs on the host, in a
directory that was formatted before.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time

from testkit import brokers
from testkit.paths import ROOT

INSIDE = """
start=$EPOCHREALTIME
read -r line < <(exec /usr/libexec/martlet/entrypoint 2> /dev/null)
[[ $line = "martlet ready on "* ]] && echo "$start $EPOCHREALTIME"
"""


def in_container():
    times = subprocess.check_output(
        ["podman", "run", "--rm", "localhost/martlet:latest", "bash", "-c", INSIDE],
        env={"CONTAINERS_CONF": ROOT / "Tests/Packaging/containers.conf", **os.environ},
    )
    start, end = map(float, times.split())
    return end - start


def until_entered(make_broker):
    start = time.monotonic()
    with make_broker():
        return time.monotonic() - start


def kafka():
    with tempfile.TemporaryDirectory() as directory:
        broker = brokers.Kafka(directory)
        broker.command()  # Formats the directory.
        return until_entered(lambda: broker)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    rounds = parser.parse_args().rounds
    wheel, image = (next((ROOT / ".build/dist").glob(pattern), None) for pattern in ["*.whl", "*-image.tar.gz"])
    if not (wheel and image and brokers.KAFKA_HOME):
        parser.error("needs KAFKA_HOME and the files of make dist")
    with tempfile.TemporaryDirectory() as site:
        subprocess.run([ROOT / ".build/wheel/bin/pip", "install", "-q", "--target", site, wheel], check=True)
        os.sync()
        sys.path.append(site)
        import martlet

        columns = list(zip(*[(in_container(), until_entered(martlet.Broker), kafka()) for _ in range(rounds)]))
    medians = [statistics.median(times) for times in columns]
    for name, median, times in zip(["in the container", "pytest fixture", "Apache Kafka"], medians, columns):
        print(f"{name:18}{median * 1000:,.0f} ms ({min(times) * 1000:,.0f}–{max(times) * 1000:,.0f})")
    print(f"{'container / Kafka':18}{medians[0] / medians[2]:.3f}")
    print(f"{'image, compressed':18}{image.stat().st_size / 1e6:.1f} MB")


if __name__ == "__main__":
    main()
