"""Examples/payments: kills each part under load, and computes the balances independently."""

import json
import os
import signal
from collections import defaultdict

import pytest

from running import Running
from testkit.waiting import wait_until

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(1200)]


def records(example, topic):
    lines = example.shell(
        f"martlet consume {topic} --from beginning --until-end --json --isolation read_committed --command-config "
        f'"$CLIENT_PROPERTIES"'
    )
    return [json.loads(line) for line in lines.splitlines()]


def test_balances_are_right_after_kills(tmp_path):
    with Running("payments", tmp_path) as example:
        assert [example.shell(block) for block in example.page_commands()] == [
            "ann: 300 cents, 2 accepted, 1 declined\n",
            "21 balances match 10003 payments\n",
        ]
        example.shell('martlet produce payments --key ann --command-config "$CLIENT_PROPERTIES" <<< nonsense')

        load = int(example.shell('payments load 600000 &> "$DATA/load.log" & echo $!'))
        try:
            for parts in [["worker-1"], ["broker"], ["worker-2"], ["worker-1", "worker-2", "broker"]]:
                example.shell("payments balances")
                example.kill(*parts)
            # A worker that wakes up after the other one has taken over.
            example.shell("payments balances")
            os.kill(sleeper := example.pid("worker-1"), signal.SIGSTOP)
            example.shell("payments load 100; payments balances")
            os.kill(sleeper, signal.SIGCONT)
        finally:
            os.kill(load, signal.SIGKILL)
        wait_until(
            lambda: example.shell("payments balances") == example.shell("payments balances"),
            seconds=120,
            what="the last payments",
        )

        expected = defaultdict(lambda: {"cents": 0, "accepted": 0, "declined": 0})
        for record in records(example, "payments"):
            if record["value"] != "nonsense":
                account, cents = expected[record["key"]], json.loads(record["value"])["cents"]
                is_covered = account["cents"] + cents >= 0
                account["accepted" if is_covered else "declined"] += 1
                account["cents"] += cents * is_covered
        assert {
            record["key"]: json.loads(record["value"]) for record in records(example, "payments.balances")
        } == expected
        assert [record["value"] for record in records(example, "payments.invalid")] == ["nonsense"]
