"""Kafka's tools and those of the image print the same and end with the same status, each against a new broker.

A transcript has shell commands after `$ `. Below each is the standard output that Kafka 4.3.1 gave, with `$` at the end
of each line, and the exit status in brackets unless it is 0. To add a case, add its command and run the nightly test,
which names a file with what Kafka did.
"""

import os
import re
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
from confluent_kafka import Consumer

from testkit.cli import martlet
from testkit.image_tools import link_tools
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.selection import need
from testkit.tools import Tools
from testkit.waiting import wait_until

TRANSCRIPTS = Path(__file__).parent / "transcripts"
NAMES = sorted(path.stem for path in TRANSCRIPTS.glob("*.txt"))
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "group.initial.rebalance.delay.ms": 0,
}
# Kafka 4.3 puts these among the records on standard output. The image's tools do not.
DEPRECATION = re.compile(r"^(Warning:|Option) --\S+ is deprecated .*\n", re.MULTILINE)
# These differ from run to run. Their replacements have the same length, so the columns stay in place.
MEMBER_ID = re.compile(r"(?<=martlet-)[0-9a-f-]{36}|(?<= )[\w+/-]{22}(?= +(modern-1|/127))")


@pytest.fixture
def broker(make_broker):
    return make_broker(settings=SETTINGS).start()


@pytest.fixture
def transcript(request, broker):
    """The recorded text. For that of the groups, two of them have a member."""
    with ExitStack() as members:
        if request.param == "groups":
            start_members(broker, members)
        yield (TRANSCRIPTS / f"{request.param}.txt").read_text()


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
        output = output.replace(f":{broker.port}", ":" + "P" * len(str(broker.port)))
        result += f"$ {command}\n"
        result += "".join(f"  {line}".replace("\n", "$") + "\n" for line in output.splitlines(keepends=True))
        result += f"  [{done.returncode}]\n" if done.returncode else ""
    return result


@pytest.mark.martlet
@pytest.mark.parametrize("transcript", NAMES, indirect=True)
def test_the_tools_of_the_image(transcript, broker, tmp_path):
    assert replay(transcript, broker, link_tools(tmp_path), dict(os.environ)) == transcript


@pytest.mark.martlet
@pytest.mark.nightly
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("transcript", NAMES, indirect=True)
def test_the_tools_of_kafka(transcript, broker, tmp_path):
    kafka = Tools(need("KAFKA_HOME"), broker)
    seen = replay(transcript, broker, f"{kafka.home}/bin", kafka.environment())
    (tmp_path / "seen.txt").write_text(seen)
    assert seen == transcript, f"Kafka's transcript is {tmp_path / 'seen.txt'}"
