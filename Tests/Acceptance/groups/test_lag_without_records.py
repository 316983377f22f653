"""Markers and aborted records behind the last record are no lag, and no deleted jobs."""

import json
import re

import pytest

from testkit import groups, http_api, queues, transactions
from testkit.cli import call
from testkit.http_api import Api
from testkit.queues import acknowledge, take
from testkit.raw import Raw
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet


@pytest.fixture
def broker(make_broker):
    settings = queues.SETTINGS | transactions.SETTINGS | {"martlet.lag.history.interval.ms": 200}
    broker = make_broker(settings=settings).start()
    call(broker, "topic", "create", "jobs")
    return broker


def transact(broker, count, commits):
    """Writes a transaction, and waits for its marker."""
    _, end = Raw(broker).end_offset("jobs")
    producer = http_api.open_transaction(broker, f"from-{end}", "jobs", [{"value": "0"}] * count)
    (producer.commit_transaction if commits else producer.abort_transaction)(60)
    wait_until(lambda: Raw(broker).end_offset("jobs") == (0, end + count + 1))


def lags(broker, group):
    """The lag in a description, in a list, in the metrics and in the newest sample of the history."""
    api = Api(broker)
    (listed,) = (row for row in api.get("/groups")["items"] if row["group"] == group)
    series = re.search(rf'kafka_consumergroup_lag_sum{{consumergroup="{group}".*}} (\d+)\n', queues.metrics(broker))
    samples = [sample["lag"] for sample in api.get(f"/groups/{group}/lag")["samples"] if sample["lag"] is not None]
    return [api.get(f"/groups/{group}")["lag"], listed["lag"], series and int(series[1]), *samples[-1:]]


def share(broker):
    return json.loads(call(broker, "group", "describe", "workers", "--json"))["partitions"][0]["share"]


def start_workers(broker):
    call(broker, *"group reset-offsets workers --type share --topic jobs --to-earliest --execute".split())


@pytest.mark.parametrize("restarts", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_a_lag_ends_at_the_last_record(broker, restarts):
    transact(broker, 2, commits=True)
    transact(broker, 3, commits=False)
    groups.commit(broker, "finished", {("jobs", 0): 2})
    groups.commit(broker, "behind", {("jobs", 0): 0})
    start_workers(broker)
    if restarts:
        broker.stop()
        broker.start()
        wait_until(lambda: Raw(broker).end_offset("jobs") == (0, 7))
        wait_until(lambda: len(Api(broker).get("/groups")["items"]) == 3)
    for group, lag in ("finished", 0), ("behind", 2), ("workers", 2):
        wait_until(lambda group=group, lag=lag: lags(broker, group) == [lag] * 4)


def test_only_jobs_count_as_deleted(broker):
    start_workers(broker)
    transact(broker, 3, commits=False)
    transact(broker, 2, commits=True)
    call(broker, "topic", "trim", "jobs", "--before-offset", "4", "--yes")
    assert share(broker)["deleted"] == 0
    transact(broker, 1, commits=True)
    call(broker, "topic", "trim", "jobs", "--all", "--yes")
    assert share(broker)["deleted"] == 3
    Api(broker).produce("jobs", {"value": "1"})
    acknowledge(broker, accept=take(broker, 1))
    assert share(broker)["deleted"] == 3


@pytest.mark.nightly
def test_an_idle_group_passes_aborted_records_before_a_restart_forgets_them(broker):
    start_workers(broker)
    transact(broker, 3, commits=False)
    wait_until(lambda: queues.start_offsets(broker) == [4], seconds=120)
