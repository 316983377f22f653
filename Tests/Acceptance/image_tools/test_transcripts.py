"""Kafka's tools and those of the image print the same and end with the same status, each against a new broker.

A transcript has shell commands after `$ `. Below each is the standard output that Kafka 4.3.1 gave, with `$` at the end
of each line, and the exit status in brackets unless it is 0. `[0, here 1]` marks a failure that only the image's
tool shows in its status. To add a case, add its command and run the nightly test, which names a file with what Kafka
did.
"""

import os
import re
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
from confluent_kafka import Consumer

from testkit.cli import martlet
from testkit.clusters import Cluster
from testkit.image_tools import link_tools
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.raw import Raw
from testkit.selection import need
from testkit.tools import Tools
from testkit.waiting import wait_until

TRANSCRIPTS = Path(__file__).parent / "transcripts"
NAMES = sorted(path.stem for path in TRANSCRIPTS.glob("*.txt"))
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "group.initial.rebalance.delay.ms": 0,
    # Kafka stores this default by itself, and Martlet only if it is set.
    "min.insync.replicas": 1,
}
# Kafka 4.3 puts these among the records on standard output. The image's tools do not.
DEPRECATION = re.compile(r"^(Warning:|Option) --\S+ is deprecated .*\n", re.MULTILINE)
# These differ from run to run. Their replacements have the same length, so the columns stay in place.
MEMBER_ID = re.compile(r"(?<=martlet-)[0-9a-f-]{36}|(?<= )[\w+/-]{22}(?= +(modern-1|/127))")
TOPIC_ID = re.compile(r"(?<=TopicId: )[\w-]{22}")
# Kafka prints a topic's settings in the order of a hash table.
TOPIC_SETTINGS = re.compile(r"(?<=\tConfigs: ).+")
# The column LEADER-EPOCH. A reset by Kafka's tool stores no epoch, and one by the image's tool does.
EPOCH_AFTER_RESET = re.compile(r"^(  billing +\S+ +\d +)-(?= +\d+ +\d+ +\d+ )", re.MULTILINE)
HIDDEN_FAILURE = "  [0, here 1]\n"


@pytest.fixture(params=NAMES)
def name(request):
    return request.param


@pytest.fixture
def transcript(name):
    return (TRANSCRIPTS / f"{name}.txt").read_text()


@pytest.fixture
def broker(name, make_broker, tmp_path):
    """The broker that a transcript's commands connect to. For that of the groups, two of them have a member."""
    with ExitStack() as running:
        if name == "missing-broker":
            cluster = running.enter_context(Cluster(tmp_path / "cluster", {"min.insync.replicas": 1}, size=2))
            broker = stop_second_broker(cluster)
        else:
            broker = make_broker(settings=SETTINGS).start()
        if name == "groups":
            start_members(broker, running)
        yield broker


def stop_second_broker(cluster):
    """Leaves one topic in each state that `kafka-topics` can select, and returns the broker that still runs."""
    first, second = cluster.brokers
    raw = Raw(first)
    replicas = {"whole": [1], "moving": [1], "lenient": [1, 2], "strict": [1, 2], "offline": [2]}
    topics = [
        {
            "name": name,
            "numPartitions": -1,
            "replicationFactor": -1,
            "assignments": [{"partitionIndex": 0, "brokerIds": brokers}],
            "configs": [{"name": "min.insync.replicas", "value": "2" if name == "strict" else "1"}],
        }
        for name, brokers in replicas.items()
    ]
    raw.call("CreateTopics", 5, topics=topics, timeoutMs=30_000)
    second.stop()
    wait_until(lambda: len(raw.call("Metadata", 9, topics=[])["brokers"]) == 1)
    move = {"name": "moving", "partitions": [{"partitionIndex": 0, "replicas": [2]}]}
    raw.call("AlterPartitionReassignments", 0, topics=[move], timeoutMs=30_000)
    wait_until(lambda: raw.call("ListPartitionReassignments", 0, topics=None, timeoutMs=30_000)["topics"])
    return first


def start_members(broker, members):
    martlet("topic", "create", "events", "--partitions", "2", broker=broker, status=0)
    classic = Program(BINARY, "consume", "events", "--group", "live", "--bootstrap", broker.address)
    members.enter_context(classic).wait_for("reading")
    settings = {"group.id": "modern", "group.protocol": "consumer", "group.instance.id": "modern-1"}
    modern = Consumer({"bootstrap.servers": broker.address, "enable.auto.commit": False} | settings)
    members.callback(modern.close)
    modern.subscribe(["events"])
    wait_until(lambda: modern.poll(0.1) is None and len(modern.assignment()) == 2)


def replay(transcript, broker, tools, environment):
    """Runs the commands of a transcript with the tools in a folder, and returns the new transcript."""
    environment = environment | {
        "PATH": f"{tools}:{BINARY.parent}:{os.environ['PATH']}",
        "SERVER": f"--bootstrap-server {broker.address}",
        "MARTLET_BOOTSTRAP": broker.address,
        "LC_ALL": "C.UTF-8",
    }
    result = ""
    for command in re.findall(r"^\$ (.*)", transcript, re.MULTILINE):
        done = subprocess.run(
            ["bash", "-o", "pipefail", "-c", command],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            cwd=broker.directory,
            env=environment,
            timeout=120,
        )
        print(f"$ {command}\n{done.stderr.decode()}")
        output = DEPRECATION.sub("", done.stdout.decode())
        output = MEMBER_ID.sub(lambda found: "x" * len(found[0]), output)
        output = TOPIC_ID.sub("x" * 22, output)
        output = TOPIC_SETTINGS.sub(lambda found: ",".join(sorted(re.split(r",(?=[\w.]+=)", found[0]))), output)
        output = output.replace(f":{broker.port}", ":" + "P" * len(str(broker.port)))
        result += f"$ {command}\n"
        result += "".join(f"  {line}".replace("\n", "$") + "\n" for line in output.splitlines(keepends=True))
        result += f"  [{done.returncode}]\n" if done.returncode else ""
    return result


@pytest.mark.martlet
def test_the_tools_of_the_image(transcript, broker, tmp_path):
    expected = EPOCH_AFTER_RESET.sub(r"\g<1>0", transcript).replace(HIDDEN_FAILURE, "  [1]\n")
    assert replay(transcript, broker, link_tools(tmp_path), dict(os.environ)) == expected


@pytest.mark.martlet
@pytest.mark.nightly
@pytest.mark.timeout(1200)
def test_the_tools_of_kafka(transcript, broker, tmp_path):
    kafka = Tools(need("KAFKA_HOME"), broker)
    seen = replay(transcript, broker, f"{kafka.home}/bin", kafka.environment())
    (tmp_path / "seen.txt").write_text(seen)
    assert seen == transcript.replace(HIDDEN_FAILURE, ""), f"Kafka's transcript is {tmp_path / 'seen.txt'}"
