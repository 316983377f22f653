"""Stream and batch give exactly the same totals, with late sales and whichever part is killed."""

import json
import os
import signal
import subprocess
import time
from contextlib import contextmanager

import pytest

from running import Running
from testkit.paths import ROOT
from testkit.waiting import wait_until

# One worker runs them all, as they share the running example.
pytestmark = [pytest.mark.nightly, pytest.mark.xdist_group("group-stream-processing")]
HOUR = 3_600_000
NOT_SALES = [
    "junk",
    "[]",
    None,
    {"item": 1, "cents": 1},
    {"item": "tea", "cents": "1"},
    {"item": "tea", "cents": 2**70},
]


@pytest.fixture(scope="module")
def example(tmp_path_factory):
    with Running("stream-processing", tmp_path_factory.mktemp("example")) as running:
        wait_until(lambda: len(read(running, "totals")) > 300, seconds=120, what="the totals of the past hours")
        yield running


def read(example, topic):
    lines = example.shell(f"martlet consume {topic} --from beginning --until-end").splitlines()
    return [json.loads(line) for line in lines]


def send(example, shop, sales):
    lines = "\n".join(json.dumps({"key": shop, "timestamp": made, "value": sale}) for made, sale in sales)
    example.shell(f"martlet produce sales --json <<'END'\n{lines}\nEND")


def newest(totals):
    return {(total["shop"], total["start"]): total for total in totals}


def agreed(example, topic):
    """Waits until the topic has the totals of a new run of the batch, and returns them. The tills pause meanwhile."""

    def same():
        batch = newest(json.loads(example.shell("python batch.py > /dev/null; cat $DATA/batch.json")))
        return batch == newest(read(example, topic)) and batch

    os.kill(tills := example.pid("tills"), signal.SIGSTOP)
    try:
        return wait_until(same, seconds=120, what=f"the batch's numbers in {topic}")
    finally:
        os.kill(tills, signal.SIGCONT)


def sell_over_a_crash(example, topic, shop, crash):
    """Checks a shop's totals against known ones. Returns whether the crash made the stream repeat any of them."""

    def written():
        return [total for total in read(example, topic) if total["shop"] == shop]

    def sale(made, item, cents):
        return opening + made, {"item": item, "cents": cents}

    opening = (int(time.time()) * 1000 // HOUR - 10) * HOUR
    example.shell("echo café | iconv -f utf-8 -t latin1 | martlet produce sales --key latin-1")
    send(example, None, [sale(0, "no shop", 1)])
    send(
        example,
        shop,
        [(opening + 9 * HOUR, value) for value in NOT_SALES]
        + [
            sale(0, "Tea, tea", 1),
            sale(HOUR, "café", 2),
            sale(3 * HOUR - 1, "", 4),
            sale(HOUR - 1, "late tea", 8),
            sale(3 * HOUR, "closing", 16),
            sale(HOUR - 1, "too late", 32),
        ],
    )
    wait_until(lambda: len(written()) >= 5, seconds=120, what="the totals before the crash")
    crash()
    send(example, shop, [sale(0, "still too late", 64), sale(HOUR, "late café", 128)])
    wait_until(
        lambda: any({"late", "café"} <= set(total["words"]) for total in written()), seconds=120, what="the correction"
    )
    found = {
        (start - opening) // HOUR: (total["sales"], total["cents"], total["words"])
        for (_, start), total in newest(written()).items()
    }
    assert found == {
        0: (2, 9, {"tea": 3, "late": 1}),
        1: (2, 130, {"café": 2, "late": 1}),
        2: (1, 4, {}),
        3: (1, 16, {"closing": 1}),
    }
    agreed(example, topic)
    return len(written()) > 6


def check_repeated_sales_count_once(example, topic, crash):
    # A crash right after a commit repeats nothing, and so proves nothing.
    assert any(sell_over_a_crash(example, topic, f"{topic}-{attempt}", crash) for attempt in range(20))


def test_the_commands_of_the_page(example):
    outputs = []
    for commands in example.page_commands():
        outputs.append(example.shell(commands))
        totals = agreed(example, "totals")
    compared, cakes, _, broker = outputs
    hours = compared.split("top words")[-1].splitlines()[1:]
    assert "final" in hours[0] and hours[0].endswith("same") and all("open" in hour for hour in hours[-3:])
    assert "of which 1 came too late" in cakes
    assert sum(total["words"].get("wedding", 0) for total in totals.values()) == 1
    wait_until(
        lambda: "airport: a sale of 90000 cents is not counted" in example.output(),
        seconds=120,
        what="the cake's report",
    )
    assert "VmRSS" in broker


def test_sales_that_the_stream_reads_again_count_once(example):
    check_repeated_sales_count_once(example, "totals", lambda: example.kill("stream"))


def test_all_parts_are_killed_and_the_stream_loses_its_disk(example):
    def crash():
        example.shell("kill -STOP $(cat $DATA/stream.pid); mv $DATA/state $DATA/lost")
        example.kill("broker", "stream", "tills", "batch")
        example.shell("until martlet topic list; do sleep 0.1; done")

    sell_over_a_crash(example, "totals", "kiosk", crash)
    before = len(read(example, "totals"))
    wait_until(lambda: len(read(example, "totals")) > before, seconds=120, what="new sales from the tills")
    wait_until(lambda: example.output().count("batch | read") >= 2, seconds=120, what="a new run of the batch")


@contextmanager
def kafka_streams(example, classes):
    """Runs Totals.java, and gives a function that kills it and starts it again."""
    path = f"{os.environ['KAFKA_HOME']}/libs/*:{classes}"
    source = ROOT / "Examples/stream-processing/Totals.java"
    subprocess.run(
        ["javac", "-proc:none", "-Xlint:all,-classfile,-path", "-Werror", "-cp", path, "-d", classes, source],
        check=True,
    )
    environment = os.environ | {name: example.variable(name) for name in ("BOOTSTRAP", "DATA")}
    command = ["setpriv", "--pdeathsig", "KILL", "java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-cp", path, "Totals"]
    process = subprocess.Popen(command, env=environment)

    def crash():
        nonlocal process
        process.kill()
        process.wait()
        process = subprocess.Popen(command, env=environment)

    try:
        yield crash
    finally:
        process.kill()
        process.wait()


@pytest.mark.skipif(not os.environ.get("KAFKA_HOME"), reason="KAFKA_HOME is not set")
def test_kafka_streams_gives_the_same_totals(example, tmp_path):
    example.shell("martlet topic create totals-java")
    with kafka_streams(example, tmp_path) as crash:
        check_repeated_sales_count_once(example, "totals-java", crash)
