"""Share groups and streams groups with Apache Kafka's own clients and tools."""

import re

import pytest

from testkit import clients, groups
from testkit.group_tools import COUNT, fill, table
from testkit.transactions import call
from testkit.waiting import wait_until
from testkit.word_count import counts, send_lines

SETTINGS = (
    groups.SETTINGS
    | groups.STREAMS_SETTINGS
    | {
        "offsets.topic.num.partitions": 3,
        "group.streams.num.standby.replicas": 1,
        "group.share.min.heartbeat.interval.ms": 500,
        "group.share.heartbeat.interval.ms": 500,
    }
)

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(600)]


@pytest.fixture
def broker(make_broker):
    return make_broker(settings=SETTINGS).start()


class GroupTool:
    def __init__(self, tools, name):
        self.tools, self.name = tools, name

    def __call__(self, arguments):
        return self.tools.call(self.name, *arguments.split())

    def rows(self, arguments, columns):
        """These columns of the table that it prints, sorted."""
        output = self(arguments)
        assert "Exception" not in output, output
        return sorted(" ".join(row[column] for column in columns.split()) for row in table(output))


def numbers(output):
    return [int(number) for number in re.findall(r"^(\d{8}) ", output, re.MULTILINE)]


def test_console_share_consumer_releases_rejects_and_accepts(kafka_tools, broker):
    def read(count, *options):
        return numbers(
            kafka_tools.call(
                "kafka-console-share-consumer",
                "--topic",
                "jobs",
                "--group",
                "workers",
                "--max-messages",
                count,
                *options,
            )
        )

    fill(broker, "jobs")
    call(
        broker,
        "IncrementalAlterConfigs",
        1,
        resources=[
            {
                "resourceType": 32,
                "resourceName": "workers",
                "configs": [{"name": "share.auto.offset.reset", "value": "earliest"}],
            }
        ],
    )
    assert read(1, "--release") == [0]
    assert read(40, "--reject") == list(range(40))
    broker.restart_after_kill()
    assert read(COUNT - 40) == list(range(40, COUNT))
    assert GroupTool(kafka_tools, "kafka-share-groups").rows("--describe --group workers", "TOPIC LAG") == ["jobs 0"]


def test_share_groups_lists_describes_resets_and_deletes(kafka_tools, broker):
    tool = GroupTool(kafka_tools, "kafka-share-groups")
    reset, describe = "--reset-offsets --group workers --topic jobs --execute", "--describe --group workers"
    fill(broker, "jobs", 2)
    assert tool.rows(f"{reset} --to-earliest", "PARTITION NEW-OFFSET") == ["0 0", "1 0"]
    with kafka_tools.start(
        "kafka-console-share-consumer", "--bootstrap-server", broker.address, "--topic", "jobs", "--group", "workers"
    ) as worker:
        wait_until(
            lambda: sorted(numbers("\n".join(worker.lines))) == sorted([*range(COUNT)] * 2),
            seconds=120,
            what=lambda: worker.lines[-20:],
        )
        assert tool.rows("--list --state", "GROUP STATE") == ["workers Stable"]
        assert tool.rows(f"{describe} --members", "CLIENT-ID ASSIGNMENT") == ["console-share-consumer jobs:0,1"]
        assert "not empty" in tool("--delete --group workers").lower()
        worker.stop()
    assert tool.rows(f"{describe} --state", "STATE #MEMBERS") == ["Empty 0"]
    assert tool.rows(describe, "PARTITION LAG") == ["0 0", "1 0"]
    tool(f"{reset} --to-earliest")
    assert tool.rows(describe, "START-OFFSET LAG") == [f"0 {COUNT}"] * 2
    assert re.search(r"jobs +Successful", tool("--delete-offsets --group workers --topic jobs"))
    assert tool.rows(describe, "TOPIC") == []
    assert "was successful" in tool("--delete --group workers")
    assert tool("--list").split() == []


def test_a_standby_replica_answers_queries_and_takes_over(kafka_tools, broker, java_classes, tmp_path):
    def instance(host):
        return kafka_tools.start_class(
            java_classes, "WordCount", broker.address, tmp_path / host, "exactly_once_v2", "streams", f"{host}:80"
        )

    def answers():
        return {
            next((line for line in reversed(each.lines) if line.startswith("query ")), None)
            for each in instances.values()
        }

    def active_host():
        """Once both instances name the same hosts and have the whole count."""
        found, count = answers(), counts(range(900))["martlet"]
        return next(
            (host for host, other in ("ab", "ba") if found == {f"query active={host} standby=[{other}] count={count}"}),
            None,
        )

    for topic in "lines", "counts":
        clients.create_topic(broker, topic, 2)
    send_lines(broker, range(900))
    with instance("a") as first, instance("b") as second:
        instances = {"a": first, "b": second}
        instances.pop(wait_until(active_host, seconds=120, what=answers)).stop()
        send_lines(broker, range(900, 1800))
        [(host, survivor)] = instances.items()
        survivor.wait_for(rf"query active={host} standby=\[\] count={counts(range(1800))['martlet']}$")


def test_streams_groups_lists_describes_resets_and_deletes(kafka_tools, broker, java_classes, tmp_path):
    def committed():
        return groups.committed(broker, "word-count", [("lines", 0)]).get(("lines", 0))

    tool, describe = GroupTool(kafka_tools, "kafka-streams-groups"), "--describe --group word-count"
    for topic in "lines", "counts":
        clients.create_topic(broker, topic)
    send_lines(broker, range(COUNT))
    with kafka_tools.start_class(
        java_classes, "WordCount", broker.address, tmp_path / "state", "at_least_once", "streams"
    ) as application:
        wait_until(lambda: committed() == COUNT, seconds=120, what=lambda: application.lines[-20:])
        wait_until(
            lambda: tool.rows("--list --state", "GROUP STATE") == ["word-count Stable"],
            seconds=120,
            what=lambda: tool("--list --state"),
        )
        assert sorted(re.findall(r"ACTIVE: (\d:\[0\])", tool(f"{describe} --members"))) == ["0:[0]", "1:[0]"]
        assert "lines 0" in tool.rows(describe, "TOPIC OFFSET-LAG")
        application.stop()
    assert tool.rows(f"{describe} --state", "STATE #MEMBERS") == ["Empty 0"]
    output = tool("--reset-offsets --group word-count --input-topic lines --to-offset 7 --execute")
    assert committed() == 7, output
    assert re.search(r"lines +0 +Successful", tool("--delete-offsets --group word-count --input-topic lines"))
    assert "was successful" in tool("--delete --group word-count --delete-all-internal-topics")
    assert tool("--list").split() == []
    assert not [
        row for row in call(broker, "Metadata", 12, topics=None)["topics"] if row["name"].startswith("word-count")
    ]
