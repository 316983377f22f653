"""The position of a share group when a log loses records, a topic gets partitions, or the group is reset."""

import shutil

import pytest

from testkit import queues
from testkit.cli import run
from testkit.http_api import Api, column
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
LOSS_WARNING = "the log has lost records that a share group had reached"


@pytest.fixture
def broker(make_broker):
    return make_broker(settings=queues.SETTINGS | {"martlet.shards": 3}).start()


@pytest.fixture
def queue(broker):
    return queues.Queue(broker)


def add(broker, jobs, partition=0):
    Api(broker).produce("jobs", *({"value": str(job), "partition": partition} for job in jobs))


def finish(broker, count):
    """Takes and accepts so many jobs, and returns their numbers, sorted."""
    jobs = []

    def take():
        jobs.extend(
            Api(broker).post("/topics/jobs/jobs", group="workers", limit=count - len(jobs), waitMs=200)["records"]
        )
        return len(jobs) == count

    wait_until(take)
    Api(broker).post("/topics/jobs/acknowledgements", accept=column(jobs, "receipt"))
    return sorted(int(job["value"]) for job in jobs)


def reset(queue, *options):
    queue.call("group", "reset-offsets", "workers", *options, "--execute")


@pytest.mark.parametrize("by_reset", [False, pytest.param(True, marks=pytest.mark.nightly)], ids=["accepted", "reset"])
@pytest.mark.parametrize("new_count", [pytest.param(2, marks=pytest.mark.nightly), 9], ids=["shorter", "grown"])
def test_jobs_that_get_the_offsets_of_lost_ones_are_delivered(broker, queue, tmp_path, by_reset, new_count):
    directory = broker.data / "jobs-0"
    add(broker, range(3))
    finish(broker, 3)
    broker.stop()
    shutil.copytree(directory, tmp_path / "backup")
    broker.start()
    add(broker, range(3, 8))
    if by_reset:
        reset(queue, "--all-topics", "--to-latest")
    else:
        finish(broker, 5)
    broker.stop()
    shutil.rmtree(directory)
    shutil.copytree(tmp_path / "backup", directory)
    broker.start()

    new = list(range(100, 100 + new_count))
    add(broker, new)
    assert column(queue.describe()["partitions"], "committed", "lag") == [(3, new_count)]
    if by_reset:
        # The warning needs no worker.
        wait_until(lambda: LOSS_WARNING in broker.log_text())
    assert finish(broker, new_count) == new
    wait_until(lambda: LOSS_WARNING in broker.log_text())
    broker.restart_after_kill()
    assert queue.describe()["lag"] == 0
    assert "the group went back by 5 offsets" in run(broker, "group", "describe", "workers").stdout


@pytest.mark.parametrize(
    "command",
    ["reset-offsets workers --topic jobs:0 --to-latest --execute", "delete-offsets workers --topic jobs:0"],
    ids=["reset", "deletion"],
)
def test_an_added_partition_is_read_from_its_start_whatever_happens_to_the_others(broker, queue, command):
    add(broker, [0])
    finish(broker, 1)
    queue.set("share.auto.offset.reset=latest")
    queue.call("topic", "alter", "jobs", "--partitions", "2")
    add(broker, [1, 2], partition=1)
    assert column(queue.describe()["partitions"], "lag") == [0, 2]
    queue.call("group", *command.split())
    assert finish(broker, 2) == [1, 2]


@pytest.mark.parametrize("deletes_offsets", [False, True])
def test_a_topic_that_is_made_anew_is_read_from_its_start_unless_the_offsets_are_deleted(
    broker, queue, deletes_offsets
):
    add(broker, [0])
    finish(broker, 1)
    queue.set("share.auto.offset.reset=latest")
    queue.call("topic", "delete", "jobs", "--yes")
    broker.restart_after_kill()
    assert queue.describe()["partitions"] == []
    queue.call("topic", "create", "jobs", "--partitions", "2")
    add(broker, [1, 2])
    add(broker, [3], partition=1)
    assert column(queue.describe()["partitions"], "lag") == [2, 1]
    if deletes_offsets:
        queue.call("group", "delete-offsets", "workers", "--topic", "jobs")
        assert queue.describe()["partitions"] == []
    else:
        assert finish(broker, 3) == [1, 2, 3]


def test_no_skipped_job_is_delivered_after_a_reset(broker, queue):
    add(broker, range(5))
    finish(broker, 1)
    reset(queue, "--topic", "jobs", "--to-offset", "4")
    assert finish(broker, 1) == [4]


def test_a_reset_brings_jobs_back_at_a_leader_that_has_the_old_position_loaded(broker, queue):
    add(broker, [0])
    finish(broker, 1)
    assert queues.offered(broker) == []
    reset(queue, "--topic", "jobs", "--to-earliest")
    jobs = Api(broker).post("/topics/jobs/jobs", group="workers", waitMs=20_000)["records"]
    assert column(jobs, "value") == ["0"]
