"""A mirror carries the settings and the position of a queue."""

import json

import pytest

from testkit import brokers, mirrors, queues, raw, selection
from testkit.cli import Terminal, call, run
from testkit.http_api import Api
from testkit.queues import acknowledge, numbers, offered, start_offsets, take
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
nightly = pytest.mark.nightly
CREATE = ("queue", "create", "jobs", "--group", "workers")


@pytest.fixture
def source(make_broker):
    return make_broker("source", settings=queues.SETTINGS).start()


@pytest.fixture
def target(make_broker):
    return make_broker("target", settings=queues.SETTINGS | {"martlet.shards": 2}).start()


def add(broker, jobs):
    Api(broker).produce("jobs", *({"value": str(job)} for job in jobs))


def settings(broker):
    return call(broker, "config", "get", "--group", "workers")


def problem(target):
    return json.loads(run(target, "mirror", "status", "m", "--json").stdout).get("problem") or ""


def test_a_promoted_queue_has_its_settings_and_its_unfinished_jobs(source, target):
    call(source, *CREATE, "--config", "martlet.share.delay.max.ms=2d")
    add(source, range(5))
    jobs = take(source, 4)
    acknowledge(source, accept=[jobs[0], jobs[1], jobs[3]])
    mirrors.create(source, target, "*")
    call(source, "config", "set", "--group", "workers", queues.ORDERED)
    mirrors.promote(target)
    assert settings(target) == settings(source)
    assert numbers(take(target, 3)) == [2, 3, 4]
    assert offered(target) == []


@nightly
def test_a_queue_whose_first_worker_has_not_come_is_mirrored(source, target):
    queues.Queue(source).add(range(3))
    mirrors.create(source, target, "*")
    mirrors.promote(target)
    assert numbers(take(target, 3)) == [0, 1, 2]


def mirror_finished_jobs(source, target):
    call(source, *CREATE)
    add(source, range(3))
    acknowledge(source, accept=take(source, 3))
    mirrors.create(source, target, "*")
    wait_until(lambda: start_offsets(target) == [3])


@nightly
def test_the_position_follows_the_source_back_after_a_restart(source, target):
    mirror_finished_jobs(source, target)
    target.stop()
    call(source, "group", "reset-offsets", "workers", "--all-topics", "--to-offset", "1", "--execute")
    target.start()
    mirrors.promote(target)
    assert numbers(take(target, 2)) == [1, 2]


@nightly
def test_letters_that_were_redriven_behind_an_unsent_one_stay_sent(source, target):
    def redrive(broker, *options):
        return json.loads(call(broker, "group", "redrive", "workers", "--json", *options))["count"]

    call(source, *CREATE)
    add(source, range(3))
    acknowledge(source, reject=take(source, 3))
    wait_until(lambda: start_offsets(source) == [3])
    assert redrive(source, "--record", "jobs-0@1", "--execute") == 1
    mirrors.create(source, target, "*")
    wait_until(lambda: "would send 2 records" in run(target, "group", "redrive", "workers").stdout)
    assert redrive(source, "--record", "jobs-0@2", "--execute") == 1
    mirrors.promote(target)
    assert redrive(target) == 1


@nightly
def test_own_settings_are_kept_and_hold_up_the_promotion(source, target):
    call(source, *CREATE)
    add(source, [0])
    call(target, "config", "set", "--group", "workers", "share.auto.offset.reset=latest")
    run(target, "mirror", "create", "--name", "m", "--from", source.address, "*")
    wait_until(lambda: "share group workers is not mirrored: it has other settings here" in problem(target))
    assert "latest" in settings(target)
    call(target, "config", "unset", "--group", "workers", "share.auto.offset.reset")
    mirrors.promote(target)
    assert numbers(take(target, 1)) == [0]


@nightly
def test_a_run_until_the_end_waits_for_a_problem_of_its_last_round(source, target):
    call(source, "topic", "create", "jobs", "--partitions", "1")
    for _ in range(200):
        raw.write(source, "jobs", "x" * 1_000)
    call(target, "config", "set", "--group", "workers", "share.auto.offset.reset=latest")
    command = ["mirror", "run", "--name", "m", "--from", source.address, "jobs", "--throttle", "1K", "--until-end"]
    with Terminal(*command, "-b", target.address) as running:
        running.read_until("mirror m fetches 1 topic")
        call(source, "config", "set", "--group", "workers", "share.auto.offset.reset=earliest")
        # This brings the mirror to the end, usually before a regular round has seen the new settings.
        assert raw.delete_records(source, "jobs", before=200) == 0
        running.read_until("it has other settings here")
        call(target, "config", "unset", "--group", "workers", "share.auto.offset.reset")
        running.read_until("Run the same command again", within=120)
        assert running.process.wait(120) == 0
    assert "earliest" in settings(target)


@nightly
def test_a_queue_goes_to_kafka_and_back(source, target, tmp_path):
    selection.need("KAFKA_HOME")
    call(source, *CREATE)
    add(source, range(5))
    acknowledge(source, accept=take(source, 2))
    (tmp_path / "kafka").mkdir()
    with brokers.Kafka(tmp_path / "kafka", settings=mirrors.SETTINGS) as kafka:
        done = run(kafka, "mirror", "run", "--name", "out", "--from", source.address, "jobs", "--until-end", status=0)
        assert "share group workers does not get errors.deadletterqueue" in done.stderr
        assert start_offsets(kafka) == [2]
        mirrors.create(kafka, target, "jobs")
        mirrors.promote(target)
    assert numbers(take(target, 3)) == [2, 3, 4]


@nightly
def test_a_letter_without_a_copy_finds_its_mirrored_job(source, target):
    queue = queues.Queue(source)
    queue.set(queues.NO_COPY)
    queue.add([0])
    queues.reject(queue, 1)
    mirrors.create(source, target, "*")
    mirrors.promote(target)
    assert "sent 1 record" in call(target, "group", "redrive", "workers", "--execute")


def kill_plain_jobs(source, count):
    """Has a group without a dead-letter topic of its own reject so many jobs."""
    call(source, "topic", "create", "jobs")
    call(source, *"group reset-offsets workers --type share --topic jobs --to-earliest --execute".split())
    add(source, range(count))
    acknowledge(source, reject=take(source, count))
    wait_until(lambda: start_offsets(source) == [count])


@nightly
@pytest.mark.parametrize("promoted", [[], ["jobs"]])
def test_the_built_in_letters_move_with_their_group(source, target, promoted):
    kill_plain_jobs(source, 2)
    assert "sent 1 record" in call(source, "group", "redrive", "workers", "--record", "jobs-0@0", "--execute")
    mirrors.create(source, target, "jobs", "--group", "workers")
    mirrors.promote(target, *promoted)
    assert "sent 1 record" in call(target, "group", "redrive", "workers", "--execute")
    jobs = take(target, 2)
    assert numbers(jobs) == [0, 1]
    acknowledge(target, reject=jobs)
    wait_until(lambda: "would send 2 records" in call(target, "group", "redrive", "workers"))


@nightly
def test_built_in_letters_that_the_source_has_removed_hold_up_no_promotion(source, target):
    kill_plain_jobs(source, 1)
    mirrors.create(source, target, "jobs")
    assert "__share_dlq.workers" in call(target, "topic", "list", "--internal")
    call(source, "topic", "trim", "__share_dlq.workers", "--all", "--yes")
    call(source, "group", "delete", "workers", "--yes")
    wait_until(lambda: "__share_dlq.workers" not in call(target, "topic", "list", "--internal"), seconds=120)
    assert "promoted 1 topic" in mirrors.promote(target)


@nightly
def test_new_partitions_wait_for_an_ordered_group_of_the_target(source, target):
    call(source, "topic", "create", "jobs")
    add(source, [0])
    mirrors.create(source, target, "*")
    call(target, "config", "set", "--group", "workers", "share.auto.offset.reset=earliest", queues.ORDERED)
    take(target, 1)
    call(source, "topic", "alter", "jobs", "--partitions", "2")
    wait_until(lambda: "has 2 partitions at the source, but 1 here" in problem(target))
    call(target, "config", "set", "--group", "workers", "martlet.share.order=none")
    wait_until(lambda: len(start_offsets(target)) == 2)


@nightly
def test_a_share_group_without_settings_keeps_its_name(source, target):
    call(source, *CREATE, "--config", "martlet.share.delay.ms=1d")
    call(target, "topic", "create", "own")
    call(target, "group", "reset-offsets", "workers", "--type", "share", "--topic", "own", "--to-earliest", "--execute")
    before = settings(target)
    run(target, "mirror", "create", "--name", "m", "--from", source.address, "jobs")
    wait_until(lambda: "it reads other topics here" in problem(target))
    assert settings(target) == before


@nightly
def test_a_dead_job_that_came_again_after_the_promotion_is_not_redriven(source, target):
    queue = queues.Queue(source)
    queue.add(range(2))
    acknowledge(source, reject=take(source, 2)[1:])
    wait_until(queue.letters)
    mirrors.create(source, target, "*")
    mirrors.promote(target)
    acknowledge(target, accept=take(target, 2))
    assert "sent 0 records" in call(target, "group", "redrive", "workers", "--execute")


@nightly
def test_a_selected_queue_brings_the_progress_of_its_redrives(source, target):
    queue = queues.Queue(source)
    queue.add([0])
    queues.reject(queue, 1)
    queues.redrive(queue, "--execute")
    mirrors.create(source, target, "*", "--group", "workers")
    mirrors.promote(target)
    assert "would send 0 records" in call(target, "group", "redrive", "workers")


@nightly
def test_the_jobs_of_a_deleted_position_come_again_after_the_promotion(source, target):
    mirror_finished_jobs(source, target)
    target.stop()
    call(source, "group", "delete-offsets", "workers", "--topic", "jobs", "--yes")
    target.start()
    mirrors.promote(target)
    assert start_offsets(target) == []
    assert numbers(take(target, 3)) == [0, 1, 2]


@nightly
def test_a_position_outlasts_its_topic_at_the_source(source, target):
    mirror_finished_jobs(source, target)
    call(source, "topic", "delete", "jobs", "--yes")
    # The second change arrives after a whole round without the topic.
    for backoff in ("12345", "12346"):
        call(source, "config", "set", "--group", "workers", f"martlet.share.retry.backoff.ms={backoff}")
        wait_until(lambda backoff=backoff: backoff in settings(target))
    assert start_offsets(target) == [3]


@nightly
def test_the_status_names_a_missing_dead_letter_topic(source, target):
    call(source, *CREATE)
    mirrors.create(source, target, "jobs")
    assert "mirror or create dlq.jobs" in call(target, "mirror", "status", "m")


@nightly
def test_a_delay_that_was_lowered_between_two_rounds_is_mirrored(source, target):
    call(source, *CREATE, "--config", "martlet.share.delay.ms=1d")
    mirrors.create(source, target, "*")
    target.stop()
    for delay in (0, 1_000):
        call(source, "config", "set", "--group", "workers", f"martlet.share.delay.ms={delay}")
    target.start()
    mirrors.promote(target)
    assert settings(target) == settings(source)
