"""The files of deploy/compose, run by Docker Compose on podman."""

import itertools
import json
import os
import subprocess
import threading
import urllib.request

import pytest

from containers import Container, podman, run, unique_name
from testkit import records
from testkit.clients import Background, Confluent, Progress
from testkit.paths import ROOT
from testkit.programs import need_program
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
BROKERS = ["broker-1", "broker-2", "broker-3"]


class Project:
    def __init__(self, environment):
        self.name = unique_name()
        self.ports = {
            f"{name}_PORT": str(reserve_port()) for name in ["BROKER_1", "BROKER_2", "BROKER_3", "CONSOLE", "REGISTRY"]
        }
        self.ports["BROKER_PORT"] = self.ports["BROKER_1_PORT"]
        self.address = f"127.0.0.1:{self.ports['BROKER_PORT']}"
        self.environment = os.environ | environment | self.ports

    def compose(self, *arguments):
        return run(need_program("docker-compose"), "--project-name", self.name, *arguments, env=self.environment)

    def __getitem__(self, service):
        return Container(f"{self.name}-{service}-1")

    def up(self, *services):
        """As `up --wait`, for which podman would need systemd's timers."""
        self.compose("up", "--detach", "--no-recreate", *services)
        for service in services:
            wait_until(
                lambda: (
                    subprocess.run(["podman", "healthcheck", "run", self[service].name], capture_output=True).returncode
                    == 0
                )
            )

    def check_ports(self):
        for port, path in [("CONSOLE_PORT", "api/v1/topics"), ("REGISTRY_PORT", "subjects")]:
            urllib.request.urlopen(f"http://127.0.0.1:{self.ports[port]}/{path}", timeout=60).close()
        published = podman("ps", f"--filter=name={self.name}", "--format={{.Ports}}").split()
        assert {port.split(":")[0] for port in published if "->" in port} == {"127.0.0.1"}


@pytest.fixture
def project(file, image, etcd_image, docker_host):
    need_program("docker-compose")
    project = Project(
        {
            "COMPOSE_FILE": f"{ROOT}/deploy/compose/{file}",
            "DOCKER_HOST": docker_host,
            "IMAGE": image,
            "ETCD_IMAGE": etcd_image,
        }
    )
    yield project
    try:
        print(project.compose("logs", "--tail=20"))
    finally:
        project.compose("down", "--volumes", "--timeout=0")


@pytest.mark.parametrize("file", ["single.yaml"])
def test_a_record_goes_from_a_container_to_the_host_and_outlasts_down(project):
    project.up("martlet")
    project.check_ports()
    project["martlet"].exec("martlet", "produce", "greetings", input="hello\n")
    project.compose("down")
    project.up("martlet")
    assert [record.value for record in Confluent().consume(project, "greetings", 0)] == [b"hello"]


@pytest.mark.parametrize("file", ["cluster.yaml"])
def test_a_cluster_under_load_survives_the_loss_of_containers_and_volumes(project):
    project.up(*BROKERS)
    project.check_ports()
    project["broker-1"].exec("martlet", "topic", "create", "events", "--partitions", "3")
    stopped, partitions = threading.Event(), [Progress() for _ in BROKERS]

    def write(partition, progress):
        numbers = itertools.takewhile(lambda _: not stopped.wait(0.002), itertools.count())
        Confluent().produce(project, "events", partition, "none", numbers, progress)

    def await_more_records():
        for progress in partitions:
            goal = progress.sent + 100
            progress.wait_until(lambda: progress.delivered >= goal)

    writers = [Background(write, *each) for each in enumerate(partitions)]
    try:
        await_more_records()
        project.compose("kill", "broker-1", "etcd-1")
        await_more_records()
        project.up("broker-1")
        # In the end no volume is left to which the first records were written.
        for broker in BROKERS:
            project.compose("kill", broker)
            project.compose("rm", "--force", broker)
            podman("volume", "rm", f"{project.name}_{broker}")
            await_more_records()
            project.up(broker)
    finally:
        stopped.set()
    for partition, progress in enumerate(partitions):
        writers[partition].finish()
        assert (progress.failed, progress.delivered) == ([], progress.sent)
        read = [(record.key, record.value) for record in Confluent().consume(project, "events", partition)]
        assert read == [(records.key(number), records.value(number)) for number in range(progress.sent)]


@pytest.mark.parametrize(
    "file, services, options", [("single.yaml", ["martlet"], []), ("cluster.yaml", BROKERS, ["--brokers=1,2,3"])]
)
def test_a_backup_outlasts_all_volumes(network, bucket_variables, project, services, options, tmp_path):
    override = tmp_path / "network.json"
    override.write_text(json.dumps({"networks": {"default": {"name": network.name, "external": True}}}))
    project.environment["COMPOSE_FILE"] += f":{override}"
    project.environment |= bucket_variables
    first = services[0]
    project.up(*services)
    project[first].exec("martlet", "produce", "greetings", input="hello\n")
    project[first].exec("martlet", "remote", "checkpoint")
    project.compose("down", "--volumes", "--timeout=0")

    restore = ["martlet", "remote", "restore", bucket_variables["MARTLET_REMOTE_URL"], "--kafka-env", *options]
    project.compose("run", "--rm", first, *restore)
    project.up(*services)
    assert project[first].exec("martlet", "consume", "greetings", "--from", "beginning", "--until-end") == "hello"
