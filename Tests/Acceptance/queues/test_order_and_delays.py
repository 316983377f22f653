"""Share groups with an order by key and with delays. Tests that hold single jobs take them by HTTP."""

import contextlib
import json
import re
import signal
import time

import pytest

from testkit import http_api, queues
from testkit.cli import findings, martlet, run
from testkit.clusters import Cluster
from testkit.http_api import Api, column, refusal
from testkit.queues import (
    ACCEPT,
    DELIVER_AT,
    ORDERED,
    QUICK_CLEANING,
    RELEASE,
    acknowledge,
    now_ms,
    numbers,
    offered,
    redrive,
    state,
    take,
)
from testkit.raw import Raw
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
nightly = pytest.mark.nightly

BLOCKING = "martlet.share.order.on.dead=block"
HOUR = 3_600_000
DELAYS = f"martlet.share.delay.max.ms={24 * HOUR}"

OPEN_AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}


@pytest.fixture
def broker(make_broker):
    return make_broker(settings=queues.SETTINGS | QUICK_CLEANING).start()


@pytest.fixture
def queue(broker):
    return queues.Queue(broker)


def add(queue, *jobs):
    """Each job is its number and its key, and perhaps the value of its header."""
    records = []
    for number, key, *times in jobs:
        records.append({"value": str(number), "key": key, "headers": [(DELIVER_AT, str(each)) for each in times]})
    http_api.send(queue.producer, "jobs", records)


def restart(broker):
    broker.kill()
    broker.start()


def compact_away(queue, number):
    """Turns compaction on, and writes other jobs until it has removed this one."""
    queue.set("cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0.01", topic="jobs")

    def is_removed():
        add(queue, (9, "filler"))
        return str(number).encode() not in column(http_api.consume(queue.servers, "jobs"), "value")

    wait_until(is_removed, interval=0.2)


def blocked(queue):
    return column(state(queue)["blockedKeys"], "key", "offset", "reason", "waiting")


def reasons(queue):
    """Why each dead job has died."""
    return {int(each["value"]): dict(each["headers"])["__dlq.errors.message"].decode() for each in queue.letters()}


def test_a_key_has_one_job_at_a_time_over_retries_and_crashes(broker, queue):
    queue.set(ORDERED)
    add(queue, (0, "ann"), (1, "ann"), (2, "bob"), (3, None), (4, None), (5, "ann"), (6, "bob"))
    first, *others = take(broker, 4)
    assert numbers([first, *others]) == [0, 2, 3, 4] and offered(broker) == []
    acknowledge(broker, release=[first], accept=others)
    restart(broker)
    again, last = take(broker, 2)
    assert column([again, last], "value", "deliveryCount") == [("0", 2), ("6", 1)] and offered(broker) == []
    assert blocked(queue) == [("ann", 0, "retrying", 2)]

    acknowledge(broker, reject=[again], accept=[last])
    for number in (1, 5):
        jobs = take(broker, 1)
        assert numbers(jobs) == [number] and offered(broker) == []
        acknowledge(broker, accept=jobs)
    queue.await_end()
    assert redrive(queue, "--in-place", "--execute")[0] == 1
    assert numbers(take(broker, 1)) == [0]


@pytest.mark.parametrize("stop", ["stop", "kill"])
def test_a_locked_key_stays_locked_over_a_restart(broker, queue, stop):
    queue.set(ORDERED, "share.record.lock.duration.ms=60000")
    add(queue, (0, "ann"), (1, "ann"), (2, None))
    with queues.consumer(broker.address) as worker:
        wait_until(lambda: worker.poll(0.5))
        getattr(broker, stop)()
        broker.start()
        add(queue, (3, "bob"))
        assert numbers(take(broker, 2)) == [2, 3] and offered(broker) == []


def test_a_worker_that_closes_gives_up_its_keys(broker, queue):
    queue.set(ORDERED, "share.record.lock.duration.ms=60000")
    add(queue, (0, "ann"))
    with queues.consumer(broker.address) as worker:
        wait_until(lambda: worker.poll(0.5))
    wait_until(lambda: numbers(offered(broker)) == [0], seconds=50)


def test_a_redelivered_job_waits_for_the_turn_of_its_key(broker, queue):
    queue.set(ORDERED)
    add(queue, *[(number, "ann") for number in range(4)])
    for _ in range(2):
        acknowledge(broker, accept=take(broker, 1))
    held = take(broker, 1)
    queue.call("group", "redeliver", "workers", "jobs-0@0", "jobs-0@1")
    assert offered(broker) == []
    acknowledge(broker, accept=held)
    restart(broker)
    for number in (0, 1, 3):
        jobs = take(broker, 1)
        assert numbers(jobs) == [number] and offered(broker) == []
        acknowledge(broker, accept=jobs)


def test_the_accept_of_a_worker_whose_lock_has_ended_is_refused(broker, queue):
    queue.set(ORDERED, "share.record.lock.duration.ms=1000")
    add(queue, (0, "ann"))
    late = take(broker, 1)
    queue.set("share.record.lock.duration.ms=60000")
    acknowledge(broker, accept=take(broker, 1))
    assert refusal(acknowledge, broker, accept=late) == 409


def test_a_dead_job_blocks_its_key_until_it_is_redriven_or_skipped(broker, queue):
    queue.set(ORDERED, BLOCKING)
    add(queue, (0, "ann"), (1, "bob"), (2, "ann"), (3, "bob"), (4, "ann"), (5, None))
    acknowledge(broker, reject=take(broker, 3))
    wait_until(lambda: state(queue)["dead"] == 3)
    restart(broker)
    assert offered(broker) == []
    assert blocked(queue) == [("ann", 0, "dead", 2), ("bob", 1, "dead", 1)]
    assert re.search(r"ann +jobs-0@0 +dead +2", queue.call("group", "describe", "workers"))
    assert "martlet group skip workers jobs-0@0" in findings(run(broker, "doctor").stdout)["queue.keys"]

    assert "blocks no key" in run(broker, "group", "skip", "workers", "jobs-0@2", status=1).stderr
    queue.call("group", "skip", "workers", "jobs-0@1")
    for options in [(), ("--execute",)]:
        result = json.loads(queue.call("group", "redrive", "workers", "--json", *options))
        assert (result["count"], result["resolved"], result["inPlace"]) == (2, 0, True)
    jobs = take(broker, 3)
    assert sorted(column(jobs, "offset", "deliveryCount")) == [(0, 1), (3, 1), (5, 1)] and offered(broker) == []
    acknowledge(broker, accept=jobs)

    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: blocked(queue) == [("ann", 2, "dead", 1)])
    queue.call("group", "redeliver", "workers", "jobs-0@2")
    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: blocked(queue) == [("ann", 2, "dead", 1)])
    queue.set("martlet.share.order.on.dead=continue")
    assert numbers(take(broker, 1)) == [4]
    assert len(http_api.consume(broker, "jobs")) == 6


@pytest.mark.parametrize("codec", ["none", "zstd"])
def test_python_workers_get_each_key_in_order(broker, queue, codec):
    queue.set(ORDERED)
    queue.producer = http_api.producer(broker, **{"enable.idempotence": True, "compression.codec": codec})
    # The frequent key has more waiting jobs than the broker remembers.
    keys = ["frequent" if job % 2 else f"key-{job % 50}" for job in range(2_400)]
    add(queue, *enumerate(keys))
    accepted = {}
    with queues.consumer(broker.address) as worker:

        def poll():
            messages = worker.poll(0.5)
            assert len({each.key() for each in messages}) == len(messages)
            for message in messages:
                fails = int(message.value()) % 97 == 0 and message.delivery_count() == 1
                worker.acknowledge(message, RELEASE if fails else ACCEPT)
                if not fails:
                    accepted.setdefault(message.key().decode(), []).append(int(message.value()))
            assert not any(worker.commit_sync().values())
            return sum(map(len, accepted.values())) == len(keys)

        wait_until(poll, 120, interval=0)
    assert accepted == {key: [job for job, own in enumerate(keys) if own == key] for key in set(keys)}


def test_a_job_waits_for_its_time_over_a_crash(broker, queue):
    queue.set(DELAYS)
    soon, late = now_ms() + 3_000, now_ms() + HOUR
    add(queue, (0, "ann", late), (1, "ann", soon), (2, "ann"), (3, None, 17))
    seen = {}

    def work():
        jobs = offered(broker)
        seen.update({int(job["value"]): (now_ms(), job["deliveryCount"]) for job in jobs})
        acknowledge(broker, accept=jobs)
        return seen

    wait_until(lambda: work().keys() >= {2, 3})
    restart(broker)
    wait_until(lambda: 1 in work())
    assert seen.keys() == {1, 2, 3} and seen[1][0] >= soon and seen[1][1] == 1
    assert (queue.describe()["lag"], state(queue)["scheduled"], state(queue)["nextDueTime"]) == (0, 1, late)
    assert re.search(r"scheduled +next due\n.* 1 +in 59 m", queue.call("group", "describe", "workers"))
    metrics = queues.metrics(broker)
    assert re.search(r'^martlet_sharegroup_scheduled_records\{consumergroup="workers"\} 1$', metrics, re.M)
    assert re.search(r'^kafka_consumergroup_lag\{consumergroup="workers".*\} 0$', metrics, re.M)


def test_a_job_that_falls_due_without_workers_becomes_lag(broker, queue):
    queue.set(DELAYS)
    add(queue, (0, None))
    acknowledge(broker, accept=take(broker, 1))
    add(queue, (1, None, now_ms() + 2_000), (2, None, now_ms() + HOUR))
    wait_until(lambda: (queue.describe()["lag"], state(queue)["scheduled"]) == (1, 1))


def test_a_delayed_job_holds_up_only_its_key(broker, queue):
    queue.set(ORDERED, DELAYS)
    add(queue, (0, "ann", now_ms() + HOUR), (1, "ann"), (2, "bob"))
    acknowledge(broker, accept=take(broker, 1))
    assert offered(broker) == [] and blocked(queue) == [("ann", 0, "scheduled", 1)]
    assert (queue.describe()["lag"], state(queue)["scheduled"]) == (0, 2)
    # The job keeps its time, and so its key waits, although the group has no order and no delays any more.
    queue.set("martlet.share.order=none", "martlet.share.delay.max.ms=0")
    queue.add([3])
    assert numbers(take(broker, 1)) == [3] and offered(broker) == []
    queue.call("topic", "trim", "jobs", "--before-offset", "1", "--yes")
    assert numbers(take(broker, 1)) == [1]


@pytest.mark.parametrize("setting", ["martlet.share.delay.ms", "martlet.share.delay.max.ms"])
def test_a_delay_cannot_be_lowered_even_under_the_name_of_a_mirror(broker, queue, setting):
    queue.set(f"{setting}={HOUR}", "martlet.share.mirror=m")
    refused = run(broker, "config", "set", "--group", "workers", f"{setting}=1000", status=1)
    assert f"{setting} cannot be lowered" in refused.stderr


def test_a_scheduled_job_keeps_its_time_when_the_longest_delay_is_lowered(broker, queue):
    queue.set(ORDERED, DELAYS)
    add(queue, (0, "ann", now_ms() + HOUR), (1, "bob"))
    acknowledge(broker, accept=take(broker, 1))
    lower = "martlet.share.delay.max.ms=1000"
    assert "cannot be lowered" in run(broker, "config", "set", "--group", "workers", lower, status=1).stderr
    queue.set("martlet.share.delay.max.ms=0")
    queue.set(lower)
    add(queue, (2, "bob"))
    acknowledge(broker, accept=take(broker, 1))
    restart(broker)
    add(queue, (3, "bob"))
    acknowledge(broker, accept=take(broker, 1))
    assert (state(queue)["scheduled"], state(queue)["dead"]) == (1, 0)


@pytest.mark.nightly
@pytest.mark.parametrize("order", ["none", "key"])
def test_overdue_jobs_count_as_lag_however_many_they_are(broker, queue, order):
    queue.set(f"martlet.share.order={order}", DELAYS)
    assert offered(broker) == []
    soon = now_ms() + 5000
    add(queue, *((job, f"key{job}", soon + (HOUR if job == 1000 else 0)) for job in range(20_001)))
    wait_until(lambda: now_ms() > soon)
    wait_until(lambda: (queue.describe()["lag"], state(queue)["scheduled"]) == (20_000, 1))


def test_many_keys_with_a_reminder_keep_their_order_and_hold_up_no_other(broker, queue):
    queue.set(ORDERED, DELAYS)
    late = now_ms() + HOUR
    add(queue, *[(job, f"key-{job}", late) for job in range(12_000)], (12_000, "another"))
    acknowledge(broker, accept=take(broker, 1))
    restart(broker)
    add(queue, (12_001, "key-11000"), (12_002, "another"))
    jobs = take(broker, 1)
    assert numbers(jobs) == [12_002] and offered(broker) == []
    assert state(queue)["scheduled"] == 12_001
    queue.call("topic", "trim", "jobs", "--before-offset", "11500", "--yes")
    assert numbers(take(broker, 1)) == [12_001]
    wait_until(lambda: (state(queue)["deleted"], state(queue)["scheduled"]) == (11_500, 500))


def test_the_start_offset_is_that_of_the_oldest_scheduled_job(broker, queue):
    queue.set(DELAYS)
    add(queue, *[(job, None, now_ms() + 1_000) for job in range(5)], (5, None, now_ms() + HOUR))
    acknowledge(broker, accept=take(broker, 5))
    assert queue.describe()["partitions"][0]["committed"] == 5


def test_a_redelivery_does_not_hasten_a_deferred_job(broker, queue):
    queue.set(ORDERED, DELAYS)
    add(queue, (0, None, now_ms() + HOUR), (1, None), (2, "ann"), (3, "ann"), (4, None, now_ms() + HOUR))
    acknowledge(broker, accept=take(broker, 2)[:1])
    queue.call("group", "redeliver", "workers", *(f"jobs-0@{offset}" for offset in range(5)))
    assert numbers(take(broker, 1)) == [1] and offered(broker) == []


def test_a_fixed_delay_counts_from_the_timestamp_and_headers_can_be_turned_off(broker, queue):
    queue.set(f"martlet.share.delay.ms={HOUR}", "martlet.share.delay.max.ms=0")
    queue.add([0])
    queue.add([1], timestamp=now_ms() - HOUR, headers=[(DELIVER_AT, "never")])
    assert numbers(take(broker, 1)) == [1] and offered(broker) == []


def test_each_way_to_name_a_time(broker, queue):
    queue.set(DELAYS)
    before = now_ms()
    assert "consumer groups" in martlet("produce", "jobs", "--delay", "1h", input="0\n", broker=broker, status=0).stderr
    api = Api(broker)
    api.post(
        "/topics/jobs/records", records=[{"value": "1", "delayMs": HOUR}, {"value": "2", "deliverAt": before + HOUR}]
    )
    for record in http_api.consume(broker, "jobs"):
        assert before + HOUR <= int(dict(record["headers"])[DELIVER_AT]) <= now_ms() + HOUR
    for fields in [{"delayMs": -1}, {"deliverAt": "soon"}, {"delayMs": 1, "deliverAt": 1}]:
        assert refusal(api.post, "/topics/jobs/records", records=[{"value": "3"} | fields]) == 400
    wait_until(lambda: offered(broker) == [] and queues.state_if_any(queue).get("scheduled") == 3)


def test_a_worker_releases_a_job_with_its_own_delay(broker, queue):
    queue.add([0, 1])
    late, soon = take(broker, 2)
    released = now_ms()
    assert refusal(Api(broker).post, "/topics/jobs/acknowledgements", accept=[late["receipt"]], delayMs=1) == 400
    for job, delay in [(late, HOUR), (soon, 1_000)]:
        Api(broker).post("/topics/jobs/acknowledgements", release=[job["receipt"]], delayMs=delay)
    restart(broker)
    assert numbers(take(broker, 1)) == [1] and now_ms() >= released + 1_000
    assert offered(broker) == []


def test_a_time_that_cannot_be_kept_makes_a_dead_letter(broker, queue):
    queue.set(DELAYS)
    queue.set(f"retention.ms={2 * HOUR}", topic="jobs")
    add(
        queue,
        (0, None, "soon"),
        (1, None, -5),
        (2, None, now_ms() + 25 * HOUR),
        (3, None, now_ms() + 3 * HOUR),
        (4, None),
    )
    acknowledge(broker, accept=take(broker, 1))
    queue.await_end()
    expected = ["not a number", "not a number", "martlet.share.delay.max.ms", "retention.ms"]
    found = reasons(queue)
    assert sorted(found) == [0, 1, 2, 3] and all(text in found[job] for job, text in enumerate(expected))


def add_without_timestamp(queue, number, *times):
    headers = [(DELIVER_AT, str(each)) for each in times]
    http_api.send(queue.producer, "jobs", [{"value": str(number), "timestamp": -1, "headers": headers}])


def test_the_header_of_a_job_without_a_timestamp_is_judged_by_the_present(broker, queue):
    queue.set(DELAYS)
    add_without_timestamp(queue, 0, now_ms() + 25 * HOUR)
    add_without_timestamp(queue, 1, now_ms() + HOUR)
    add_without_timestamp(queue, 2, now_ms() + 500)
    (job,) = take(broker, 1)
    assert numbers([job]) == [2] and job["timestamp"] == -1
    acknowledge(broker, accept=[job])
    wait_until(lambda: queues.state_if_any(queue).get("dead") == 1)
    assert "martlet.share.delay.max.ms" in reasons(queue)[0]
    restart(broker)
    add(queue, (3, None))
    assert numbers(take(broker, 1)) == [3] and offered(broker) == []


def test_a_fixed_delay_holds_a_job_without_a_timestamp(broker, queue):
    queue.set(f"martlet.share.delay.ms={HOUR}")
    add_without_timestamp(queue, 0)
    http_api.send(queue.producer, "jobs", [{"value": "1", "timestamp": now_ms() - 2 * HOUR}])
    jobs = take(broker, 1)
    assert numbers(jobs) == [1] and offered(broker) == []
    acknowledge(broker, accept=jobs)
    (row,) = queue.describe()["partitions"]
    assert (row["lag"], row["share"]["scheduled"]) == (0, 1) and row["share"]["nextDueTime"] > now_ms()


def test_a_job_without_a_timestamp_can_wait_for_years(broker, queue):
    years = 9 * 365 * 24 * HOUR
    queue.set("retention.ms=-1", topic="jobs")
    queue.set(f"martlet.share.delay.max.ms={years}")
    add_without_timestamp(queue, 0, now_ms() + years)
    add(queue, (1, None))
    acknowledge(broker, accept=take(broker, 1))
    restart(broker)
    add(queue, (2, None))
    assert numbers(take(broker, 1)) == [2] and offered(broker) == []
    assert queues.state_if_any(queue)["dead"] == 0


def test_a_redrive_in_place_is_not_early(broker, queue):
    queue.set(DELAYS)
    add(queue, (0, None, now_ms() + 25 * HOUR), (1, None, "soon"))
    wait_until(lambda: offered(broker) == [] and queues.state_if_any(queue).get("dead") == 2)
    for is_dry_run in (True, False):
        result = Api(broker).post("/groups/workers/redrive", inPlace=True, dryRun=is_dry_run)
        assert (result["count"], column(result["refused"], "record")) == (1, ["jobs-0@0"])
    assert numbers(take(broker, 1)) == [1] and offered(broker) == []


def test_a_redrive_in_place_waits_for_the_fixed_delay(broker, queue):
    queue.set(f"retention.ms={HOUR}", topic="jobs")
    queue.set(f"martlet.share.delay.ms={2 * HOUR}")
    queue.add([0])
    wait_until(lambda: offered(broker) == [] and queues.state_if_any(queue).get("dead") == 1)
    for is_dry_run in (True, False):
        result = Api(broker).post("/groups/workers/redrive", inPlace=True, dryRun=is_dry_run)
        assert (result["count"], column(result["refused"], "record")) == (0, ["jobs-0@0"])
    assert offered(broker) == []


def test_a_frequent_key_does_not_starve_another(broker, queue):
    queue.set(ORDERED)
    queue.add([0] * 5_000, key="frequent")
    add(queue, (1, "rare"))
    for _ in range(2_500):
        jobs = take(broker, 1)
        if numbers(jobs) == [1]:
            return
        acknowledge(broker, accept=jobs)
    pytest.fail("a worker that takes one job at a time has got only the frequent key")


def test_deleted_jobs_are_reported(broker, queue):
    queue.set(ORDERED, DELAYS)
    late = now_ms() + HOUR
    add(queue, (0, None, late), (1, "ann", late), (2, "ann"), (3, None, late), (4, "ann"))
    wait_until(lambda: offered(broker) == [] and queues.state_if_any(queue).get("scheduled") == 5)
    queue.call("topic", "trim", "jobs", "--before-offset", "3", "--yes")
    assert numbers(take(broker, 1)) == [4]
    wait_until(lambda: (state(queue)["deleted"], state(queue)["scheduled"]) == (3, 1))
    assert "has deleted up to 3 records" in queue.call("group", "describe", "workers")
    assert "\nmartlet_share_deleted_records_total 3\n" in queues.metrics(broker)


def test_aborted_and_compacted_jobs_free_their_keys(broker, queue):
    queue.set(ORDERED, DELAYS, "share.isolation.level=read_committed")
    headers = [(DELIVER_AT, str(now_ms() + HOUR))]
    http_api.open_transaction(
        broker, "t", "jobs", [{"value": "0", "key": "ann", "headers": headers}]
    ).abort_transaction(60)
    add(queue, (1, "ann"), (2, "ann"), (3, "ann"))
    held = take(broker, 1)
    assert numbers(held) == [1]
    compact_away(queue, 2)
    acknowledge(broker, accept=held)
    assert numbers(job for job in take(broker, 2) if job["key"] == "ann") == [3]


def test_a_scheduled_job_that_compaction_has_replaced_frees_its_key(broker, queue):
    queue.set(ORDERED, DELAYS)
    add(queue, (0, "ann", now_ms() + HOUR), (1, "ann"), (2, "bob"))
    acknowledge(broker, accept=take(broker, 1))
    compact_away(queue, 0)
    wait_until(lambda: 1 in numbers(offered(broker)))


def test_a_retry_that_compaction_has_removed_from_a_large_batch_is_skipped(broker, queue):
    """The batch is too large for the shard to decompress. A group that honours delays would scan it instead."""
    queue.set("martlet.share.delay.max.ms=0")
    queue.set("share.delivery.count.limit=2", "share.record.lock.duration.ms=60000")
    large = {"compression.type": "zstd", "batch.size": 4 << 20, "message.max.bytes": 4 << 20, "linger.ms": 1000}
    padding = [{"value": "0" * 60_000 + "7", "key": f"key-{number}"} for number in range(20)]
    http_api.send(
        http_api.producer(broker, **large), "jobs", [*padding[:9], {"value": "1", "key": "ann"}, *padding[9:]]
    )
    jobs = take(broker, 21)
    removed = jobs.pop(9)
    acknowledge(broker, accept=jobs)
    add(queue, (2, "ann"))
    compact_away(queue, 1)
    acknowledge(broker, release=[removed])
    with queues.consumer(broker.address) as worker:
        while (2, 1) not in queues.work(worker, 1):
            pass
        assert queue.describe()["partitions"][0]["committed"] > 9
    assert state(queue)["dead"] == 0


def test_a_python_worker_is_not_given_a_job_that_compaction_has_removed_from_its_batch(broker, queue):
    """librdkafka 2.16.0 does not acknowledge a response whose acquired offsets all lack a record."""
    queue.set(ORDERED, "share.record.lock.duration.ms=60000")
    queue.producer = http_api.producer(broker, **{"linger.ms": 1000})
    add(queue, (0, "bob"), (1, "ann"), (2, "ann"), (3, "ann"))
    bob, ann = take(broker, 2)
    acknowledge(broker, accept=[bob])
    queue.producer = http_api.producer(broker)
    compact_away(queue, 2)
    add(queue, (10, "filler"))
    with queues.consumer(broker.address) as worker:
        while (10, 1) not in queues.work(worker, 1):
            pass
        acknowledge(broker, accept=[ann])
        assert queues.work(worker, 1) == [(3, 1)]
    assert state(queue)["dead"] == 0


def test_an_uncommitted_job_holds_up_no_earlier_one_after_a_change_of_the_isolation(broker, queue):
    queue.set(ORDERED, "share.isolation.level=read_uncommitted")
    add(queue, (0, "ann"), (1, "ann"))
    held = take(broker, 1)
    transaction = http_api.open_transaction(broker, "t", "jobs", [{"value": "2", "key": "bob"}])
    acknowledge(broker, release=take(broker, 1))
    queue.set("share.isolation.level=read_committed")
    # This wait also makes the uncommitted job the one that has been available for longest.
    assert offered(broker) == []
    acknowledge(broker, accept=held)
    assert numbers(take(broker, 1)) == [1]
    transaction.commit_transaction(60)
    assert numbers(take(broker, 1)) == [2]


@nightly
def test_doctor_reports_a_state_that_is_too_large_to_store(broker, queue):
    queue.set(ORDERED, DELAYS)
    assert offered(broker) == []
    queue.set("max.message.bytes=5000", topic="__consumer_offsets")
    add(queue, *[(job, f"key-{job}", now_ms() + HOUR) for job in range(1_000)], (1_000, "ann"))
    wait_until(lambda: "max.message.bytes of __consumer_offsets" in " ".join(run(broker, "doctor").stdout.split()))
    queue.set("max.message.bytes=1000000", topic="__consumer_offsets")
    assert numbers(take(broker, 1)) == [1_000]


def test_a_redrive_selects_by_time_and_record_and_reaches_one_group(broker, queue):
    queue.add(range(5))
    jobs = take(broker, 5)
    acknowledge(broker, reject=jobs[:4])
    wait_until(lambda: state(queue)["dead"] == 4)
    boundary = max(column(queue.letters(), "timestamp"))[1] + 1
    wait_until(lambda: now_ms() > boundary)
    acknowledge(broker, reject=jobs[4:])
    queue.await_end()
    moment = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(boundary // 1000)) + f".{boundary % 1000:03}Z"
    assert [redrive(queue, option, moment)[0] for option in ("--until", "--from")] == [4, 1]

    assert redrive(queue, "--record", "jobs-0@1-2", "--in-place", "--execute")[0] == 2
    result = Api(broker).post("/groups/workers/redrive", time=str(boundary), inPlace=True)
    assert (result["count"], result["inPlace"]) == (1, True)
    restart(broker)
    assert column(take(broker, 3), "offset", "deliveryCount") == [(1, 1), (2, 1), (4, 1)]
    assert len(http_api.consume(broker, "jobs")) == 5

    # The offsets of a topic that was made anew have other records.
    queues.recreate(queue, "jobs")
    queue.add(range(10, 15))
    acknowledge(broker, accept=take(broker, 5))
    assert redrive(queue, "--in-place", "--execute") == (0, 0, ["jobs-0@0", "jobs-0@3"])


def test_a_redrive_in_place_of_many_records_that_died_twice(broker, queue):
    """A request carries 32 records, so this redrive needs two."""
    queue.add(range(40))
    for deaths in (40, 80):
        acknowledge(broker, reject=take(broker, 40))
        wait_until(lambda: len(queue.letters()) == deaths)  # noqa: B023
        queue.await_end()
        assert redrive(queue, "--in-place", "--again", "--execute")[0] == 40
    acknowledge(broker, accept=take(broker, 40))
    queue.await_end()


def test_a_fetch_waits_for_its_minimum_of_bytes(broker):
    queue = queues.Queue(broker, partitions=3)
    queue.set("share.record.lock.duration.ms=60000")
    queue.add([0], partition=0)
    # Any other request on the connection ends the wait, and the one for telemetry can come just after the first fetch.
    settings = {"fetch.min.bytes": 1_000, "fetch.wait.max.ms": 15_000, "enable.metrics.push": False}
    with queues.consumer(broker.address, **settings) as worker:
        for job in range(1, 4):
            wait_until(lambda: not worker.poll(0.1) and queues.in_flight(queue) == job)
            queue.add([job], partition=job % 2)
        queue.add(["4" * 1_000], partition=2)
        messages = []
        wait_until(lambda: messages.extend(worker.poll(0.5)) or messages)
        assert sorted(each.value()[:1] for each in messages) == [b"0", b"1", b"2", b"3", b"4"]


def test_a_record_that_a_waiting_fetch_cannot_add_ends_its_wait(broker, queue):
    queue.set("share.record.lock.duration.ms=60000")
    queue.add([0])
    held = take(broker, 1)
    queue.add([1])
    # A client library would not do: any other request that it sends on the connection ends the wait too.
    connection = begin_waiting_fetch(queue, broker, 15_000, jobs_in_flight=2)
    acknowledge(broker, release=held)
    # A fetch that went on waiting would be the first to be woken for it, again and again.
    assert numbers(Api(broker).post("/topics/jobs/jobs", group="workers", waitMs=10_000)["records"]) == [0]
    assert column(acquired_records(connection), "firstOffset", "lastOffset") == [(1, 1)]


def begin_waiting_fetch(queue, leader, wait_ms, jobs_in_flight=1):
    """Returns a connection whose fetch has the only available job, and waits for more."""
    connection = Raw(leader, 90)
    topic = connection.call("Metadata", 12, topics=[{"name": "jobs"}])["topics"][0]["topicId"]
    limits = {"maxWaitMs": wait_ms, "minBytes": 10_000, "maxBytes": 1 << 20, "maxRecords": 10}
    topics = [{"topicId": topic, "partitions": [{}]}]
    connection.send("ShareFetch", 1, groupId="workers", memberId="A" * 21 + "Q", topics=topics, **limits)
    wait_until(lambda: queues.in_flight(queue) == jobs_in_flight)
    return connection


def acquired_records(connection):
    return connection.receive()[1]["responses"][0]["partitions"][0]["acquiredRecords"]


@nightly
@pytest.mark.parametrize("resource", [["--group", "workers"], ["jobs"]], ids=["group", "topic"])
def test_skip_and_redeliver_need_the_permissions_of_a_worker(make_broker, resource):
    broker = make_broker(settings=queues.SETTINGS | OPEN_AUTHORIZER).start()
    queue = queues.Queue(broker)
    queue.set(ORDERED, BLOCKING)
    add(queue, (0, "ann"), (1, "ann"))
    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: blocked(queue) == [("ann", 0, "dead", 1)])

    queue.call("acl", "grant", "ANONYMOUS", "describe", *resource)
    for command in ("skip", "redeliver"):
        assert "AUTHORIZATION_FAILED" in run(broker, "group", command, "workers", "jobs-0@0", status=1).stderr
    queue.call("acl", "grant", "ANONYMOUS", "read", *resource)
    assert blocked(queue) == [("ann", 0, "dead", 1)] and offered(broker) == []


@nightly
def test_a_leader_that_cannot_load_the_state_does_not_say_that_a_key_is_free(request, tmp_path):
    with Cluster(tmp_path, queues.REPLICATED) as cluster:
        request.node.brokers = cluster.brokers
        queue = queues.Queue(cluster, replicas=3)
        queue.set(ORDERED, BLOCKING)
        add(queue, (0, "ann"), (1, "ann"))
        acknowledge(cluster.brokers[0], reject=take(cluster.brokers[0], 1))
        wait_until(lambda: blocked(queue) == [("ann", 0, "dead", 1)])

        # The coordinator must not stop with the leader, because the next one might not finish loading either.
        coordinator = Raw(cluster.brokers[0]).call("FindCoordinator", 3, key="workers")["nodeId"]
        replicas = sorted([1, 2, 3], key=lambda node: node == coordinator)
        cluster.call("cluster", "move", "jobs:0", "--to", ",".join(map(str, replicas)))
        leader, other = cluster.brokers[replicas[0] - 1], cluster.brokers[coordinator - 1]
        wait_until(lambda: Api(other).get("/topics/jobs")["partitions"][0]["leader"] == replicas[0])
        wait_until(lambda: blocked(queue) == [("ann", 0, "dead", 1)])

        # Without dead letters a skip needs no lock, so it gets as far as the leader.
        queue.set("errors.deadletterqueue.topic.name=")
        # With two brokers the state can still be described, but the next leader's claim cannot be written.
        queue.set("min.insync.replicas=3", topic="__consumer_offsets")
        leader.stop()
        refused = run(other, "group", "skip", "workers", "jobs-0@0", status=1)
        assert "cannot load the group's state" in refused.stderr

        leader.start()
        cluster.heal()
        wait_until(lambda: run(other, "group", "skip", "workers", "jobs-0@0").returncode == 0)
        assert numbers(take(other, 1)) == [1]


@nightly
def test_a_waiting_fetch_loses_its_jobs_with_its_permission(make_broker):
    broker = make_broker(settings=queues.SETTINGS | OPEN_AUTHORIZER).start()
    queue = queues.Queue(broker)
    queue.set("share.record.lock.duration.ms=60000")
    queue.add([0])
    acknowledge(broker, release=take(broker, 1))
    connection = begin_waiting_fetch(queue, broker, wait_ms=15_000)
    queue.call("acl", "grant", "bob", "reader", "jobs")
    assert acquired_records(connection) == []


@nightly
def test_a_fetch_that_has_waited_at_a_deposed_leader_gets_no_finished_job(request, tmp_path):
    with Cluster(tmp_path, queues.REPLICATED) as cluster:
        request.node.brokers = cluster.brokers
        queue = queues.Queue(cluster, replicas=3)
        queue.set("share.record.lock.duration.ms=60000")
        leader = cluster.brokers[Api(cluster.brokers[0]).get("/topics/jobs")["partitions"][0]["leader"] - 1]
        other = next(broker for broker in cluster.brokers if broker is not leader)
        queue.add([0])
        acknowledge(leader, release=take(leader, 1))
        connection = begin_waiting_fetch(queue, leader, wait_ms=15_000)

        def finish_job():
            with contextlib.suppress(http_api.Problem):
                jobs = offered(other)
                acknowledge(other, accept=jobs)
                return jobs

        leader.suspend()
        try:
            cluster.await_fence(leader)
            wait_until(finish_job, 90)
        finally:
            leader.process.send_signal(signal.SIGCONT)
        assert acquired_records(connection) == []


@nightly
def test_due_jobs_in_a_bucket_that_is_away_hold_up_no_local_job(make_broker, tmp_path):
    bucket = tmp_path / "bucket"
    (bucket / ".martlet-store").mkdir(parents=True)
    broker = make_broker(settings=queues.SETTINGS | QUICK_CLEANING | {"martlet.remote.url": f"file://{bucket}"}).start()
    queue = queues.Queue(broker)
    queue.set("remote.storage.enable=true", "local.retention.bytes=0", topic="jobs")
    queue.set(DELAYS)
    # More jobs than the group admits at a time.
    due, count = now_ms() + 20_000, 2_500
    add(queue, *[(job, None, due) for job in range(count)])
    wait_until(lambda: offered(broker) == [] and queues.state_if_any(queue).get("scheduled") == count)
    queue.call("remote", "checkpoint")
    wait_until(
        lambda: (
            json.loads(queue.call("topic", "describe", "jobs", "--json"))["partitions"][0].get("localStartOffset")
            == count
        )
    )
    bucket.rename(tmp_path / "away")
    wait_until(lambda: state(queue)["scheduled"] == 0)

    queue.add([count])
    local = take(broker, 1)
    assert numbers(local) == [count]
    acknowledge(broker, accept=local)
    (tmp_path / "away").rename(bucket)
    for _ in range(count // 100):
        acknowledge(broker, accept=take(broker, 100))
    queue.await_end()


@nightly
def test_a_redrive_does_not_repeat_a_job_whose_key_goes_on_meanwhile(broker, queue):
    queue.set(ORDERED, BLOCKING)
    add(queue, (0, "ann"))
    # The job gets two letters, with so many between them that they are in different steps of a redrive.
    acknowledge(broker, reject=take(broker, 1))
    queue.add(range(1, 1_501))
    for _ in range(15):
        acknowledge(broker, reject=take(broker, 100))
    wait_until(lambda: state(queue)["dead"] == 1_501)
    queue.call("group", "redeliver", "workers", "jobs-0@0")
    acknowledge(broker, reject=take(broker, 1))
    wait_until(lambda: state(queue)["dead"] == 1_502)
    assert redrive(queue, "--execute")[0] == 1_501


@nightly
def test_beyond_the_limit_of_keys_the_partition_waits_and_doctor_says_why(broker, queue):
    queue.set(ORDERED, DELAYS)
    late = now_ms() + HOUR
    # A job for now waits behind each scheduled one.
    for job in range(0, 20_000, 2):
        queue.producer.produce("jobs", str(job), f"key-{job}", headers=[(DELIVER_AT, str(late))])
        queue.producer.produce("jobs", str(job + 1), f"key-{job}")
    add(queue, (20_000, "another"))
    wait_until(lambda: offered(broker) == [] and queues.state_if_any(queue).get("deliveryProblem"))
    assert "10000 keys wait" in findings(run(broker, "doctor").stdout)["queue.waiting"]
    queue.call("topic", "trim", "jobs", "--before-offset", "2", "--yes")
    assert numbers(take(broker, 1)) == [20_000]


@nightly
def test_a_partition_with_the_most_blocked_keys_can_be_redriven(broker, queue):
    queue.set(ORDERED, BLOCKING, "share.record.lock.duration.ms=60000")
    add(queue, *[(job, f"key-{job}") for job in range(10_000)])
    for _ in range(100):
        acknowledge(broker, reject=take(broker, 100))
    wait_until(lambda: state(queue)["dead"] == 10_000)
    assert redrive(queue, "--execute")[0] == 10_000
    assert numbers(take(broker, 1)) == [0]


@nightly
def test_jobs_that_are_deleted_behind_a_dead_one_are_reported_without_a_worker(broker, queue):
    queue.set(ORDERED, BLOCKING)
    add(queue, *[(number, "ann") for number in range(5)], (5, "bob"))
    ann, bob = take(broker, 2)
    acknowledge(broker, reject=[ann], accept=[bob])
    wait_until(lambda: state(queue)["dead"] == 1)
    restart(broker)
    queue.call("topic", "trim", "jobs", "--before-offset", "5", "--yes")
    wait_until(lambda: state(queue)["deleted"] == 4, seconds=120)


@nightly
def test_a_stuck_key_with_a_million_jobs_costs_nothing_and_holds_up_nobody(broker, queue):
    queue.set(ORDERED, BLOCKING)
    add(queue, (0, "stuck"))
    acknowledge(broker, reject=take(broker, 1))
    for _ in range(20):
        queue.add([1] * 50_000, key="stuck")
    add(queue, (2, "free"))
    before = broker.resident_bytes()
    assert numbers(take(broker, 1)) == [2]
    assert blocked(queue) == [("stuck", 0, "dead", 1_000_000)]
    # One offset for each job would be 8 MB.
    assert max(len(each["value"] or b"") for each in queues.stored_states(broker)) < 500
    assert broker.resident_bytes() - before < 50 << 20


@nightly
def test_java_workers_get_each_key_in_order_and_in_time(broker, queue, kafka_tools, java_classes):
    queue.set(ORDERED, DELAYS)
    queue.producer = http_api.producer(broker, **{"enable.idempotence": True, "compression.codec": "lz4"})
    start = now_ms()
    times = [start + job % 7 * 1_000 for job in range(3_000)]
    add(queue, *[(job, f"key-{job * job % 211}", due) for job, due in enumerate(times)])
    with kafka_tools.start_class(java_classes, "ShareWorker", broker.address, str(len(times))) as worker:
        worker.wait_for("^done")
    accepted = [tuple(map(int, line.split()[1:])) for line in worker.lines if line.startswith("accepted ")]
    assert [job for job, moment in accepted if moment < times[job]] == []
    by_key = sorted((job for job, _ in accepted), key=lambda job: job * job % 211)
    assert by_key == sorted(range(len(times)), key=lambda job: job * job % 211)
