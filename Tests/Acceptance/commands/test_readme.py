"""The tours are run as they stand, and print what they say; the Korean ones have the same commands."""

import re
import subprocess
import sys

import pytest

from testkit import brokers
from testkit.cli import call
from testkit.pages import checkout, code_blocks, run_script, shell_blocks
from testkit.paths import BINARY, ROOT
from testkit.programs import Program
from testkit.reserved_ports import reserve_port, reserve_ports

pytestmark = pytest.mark.martlet
SHORT_TOUR = {"README.md": "## A short tour", "README.ko.md": "## 잠깐 둘러보기"}
TOUR = {"docs/start/TOUR.md": "## One broker", "docs/start/TOUR.ko.md": "## 브로커 한 대"}
CLUSTER_TOUR = {"docs/start/TOUR.md": "## Three brokers", "docs/start/TOUR.ko.md": "## 브로커 세 대"}


@pytest.mark.gate
def test_tour(make_broker, tmp_path):
    second, registry = (f"localhost:{port}" for port in reserve_ports(2))
    broker = make_broker(
        host="localhost", settings={"group.initial.rebalance.delay.ms": 0, "martlet.registry.listeners": registry}
    ).start()
    place = checkout(tmp_path, broker)
    printed = None
    for language, text in code_blocks("README.md", SHORT_TOUR["README.md"]) + code_blocks(
        "docs/start/TOUR.md", TOUR["docs/start/TOUR.md"]
    ):
        if language == "text":
            assert printed == text
            continue
        script = (
            text.replace("localhost:9092", broker.address)
            .replace("localhost:9192", second)
            .replace("localhost:8081", registry)
        )
        done = run_script(script, cwd=place)
        # Before a member of a group prints records it says, to people, what it reads.
        said = re.findall(r"^group .*\n", done.stderr, re.MULTILINE)
        printed = "".join(said) + done.stdout


def test_the_broker_of_the_tour_lets_the_first_member_of_a_group_read_at_once():
    """`test_tour` gives its broker what `make run` does."""
    recipe = subprocess.run(
        ["make", "-n", "run"], cwd=ROOT, text=True, capture_output=True, timeout=60, check=True
    ).stdout
    assert re.search(r" server .*--set group\.initial\.rebalance\.delay\.ms=0 ", recipe)


@pytest.mark.parametrize("headings", [SHORT_TOUR, TOUR, CLUSTER_TOUR])
def test_korean_tour_has_the_same_commands(headings):
    without_comments = [
        [
            (language, re.sub(r"^# .*\n", "", text, flags=re.MULTILINE))
            for language, text in code_blocks(readme, headings[readme])
        ]
        for readme in headings
    ]
    assert without_comments[0] == without_comments[1]


def test_both_readmes_have_the_same_shape():
    shapes = []
    for readme in SHORT_TOUR:
        lines = (ROOT / readme).read_text().splitlines()
        shapes.append(
            [len([line for line in lines if re.match(pattern, line)]) for pattern in ("#", r"\|", "```", r"\* ")]
        )
    assert shapes[0] == shapes[1]


@pytest.mark.parametrize("readme", SHORT_TOUR)
def test_the_figures_of_the_readme_are_those_of_the_page_about_performance(readme):
    """`make bench` writes the page's table. If this fails afterwards, copy the new figures into both READMEs."""
    measured, load = {}, None
    for line in (ROOT / "docs/start/PERFORMANCE.md").read_text().splitlines():
        cells = [cell.strip() for cell in line.split("|")[1:-1]]
        if len(cells) == 5:
            load = cells[0] or load
            measured[load, cells[1]] = (cells[2], cells[3])
    quoted = re.findall(r"\| \**([\d.,]+) [^|]+\| \**([\d.,]+) [^|]+\|$", (ROOT / readme).read_text(), re.MULTILINE)
    assert quoted == [
        measured["256 partitions, flat out", "MB/s"],
        measured["256 partitions, flat out", "CPU s/GB"],
        measured["1 partition, 16 MB/s", "p99 ms"],
        measured["Java's producer, 256 partitions, flat out", "MB/s"],
        measured["Java's producer, 256 partitions, flat out", "CPU s/GB"],
        measured["one broker, 16 MB/s, two consumers", "CPU s/GB"],
        measured["three brokers, 8 MB/s, three replicas", "CPU s/GB"],
    ]


def test_the_commands_of_the_page_about_schemas(make_broker, tmp_path):
    broker = make_broker(settings={"martlet.registry.listeners": f"127.0.0.1:{reserve_port()}"}).start()
    script = "".join(shell_blocks("docs/use/SCHEMAS.md"))
    done = run_script(f"export TMPDIR={tmp_path}\n{script}", cwd=checkout(tmp_path, broker))
    assert done.stdout.endswith('refused\n{"customer":"ann","cents":1250}\n'), done.stderr


def test_the_commands_of_the_page_about_transactions(broker, tmp_path):
    (script,) = shell_blocks("docs/use/TRANSACTIONS.md")
    done = run_script(script, cwd=checkout(tmp_path, broker))
    assert done.stdout == "1\n2\n3\n", done.stderr


def test_the_commands_of_the_page_about_queues(make_broker, tmp_path):
    http = f"127.0.0.1:{reserve_port()}"
    broker = make_broker(settings={"martlet.http.listeners": http}).start()
    script = "".join(shell_blocks("docs/use/QUEUES.md")).replace("localhost:9644", http)
    done = run_script(script, cwd=checkout(tmp_path, broker))
    assert (
        done.stdout.index("to ann\nto nobody\n")
        < done.stdout.index("__dlq.errors.group")
        < done.stdout.index("\n204\n")
    )


def test_the_worker_of_the_page_about_queues(broker, tmp_path):
    run_script(shell_blocks("docs/use/QUEUES.md")[0], cwd=checkout(tmp_path, broker))
    [(_, source)] = code_blocks("docs/use/QUEUES.md", "## A worker")
    with Program(sys.executable, "-c", source.replace("localhost:9092", broker.address)) as worker:
        worker.wait_for("^sent a mail to ann$")
        worker.wait_for("^sent a mail to bob$")
        assert call(broker, "consume", "dlq.mails", "--from", "beginning", "--count", "1") == "to nobody\n"


def test_the_commands_of_the_page_about_mirrors(broker, tmp_path):
    (_, script), (_, printed) = code_blocks("docs/operate/MIRRORS.md")
    script = script.replace("localhost:9192", f"localhost:{reserve_port()}").replace(".build/bin/martlet", str(BINARY))
    done = run_script(
        script, env=brokers.broker_environment() | {"MARTLET_BOOTSTRAP": broker.address, "TMPDIR": str(tmp_path)}
    )
    assert done.stdout == printed, done.stderr
