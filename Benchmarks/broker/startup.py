"""How soon a new broker is ready: in the image beside Apache Kafka, and as the pytest fixture. Also the image's size.

It needs KAFKA_HOME, and the files of `make dist image ENGINE=podman`.

Each time runs from the start of the command to the line that says that the broker is ready. Martlet's is taken inside
the container, and includes the entry point and the formatting of an empty volume. Kafka runs on the host, in a
directory that was formatted before.
"""

import os
import statistics
import subprocess
import sys
import tempfile
import time

from benchkit.options import require_variables, skip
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


def add_options(parser):
    parser.add_size("--rounds", 5, tiny=1)


def main(options):
    require_variables("KAFKA_HOME")
    wheel, image = (next((ROOT / ".build/dist").glob(pattern), None) for pattern in ["*.whl", "*-image.tar.gz"])
    if not (wheel and image):
        skip("the files of `make dist image ENGINE=podman` are missing")
    with tempfile.TemporaryDirectory() as site:
        subprocess.run([ROOT / ".build/wheel/bin/pip", "install", "-q", "--target", site, wheel], check=True)
        os.sync()
        sys.path.append(site)
        import martlet

        columns = list(zip(*[(in_container(), until_entered(martlet.Broker), kafka()) for _ in range(options.rounds)]))
    medians = [statistics.median(times) for times in columns]
    for name, median, times in zip(["in the container", "pytest fixture", "Apache Kafka"], medians, columns):
        print(f"{name:18}{median * 1000:,.0f} ms ({min(times) * 1000:,.0f}–{max(times) * 1000:,.0f})")
    print(f"{'container / Kafka':18}{medians[0] / medians[2]:.3f}")
    print(f"{'image, compressed':18}{image.stat().st_size / 1e6:.1f} MB")
