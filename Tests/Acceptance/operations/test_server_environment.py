"""`martlet server` with --ephemeral and with --kafka-env. Tests/Packaging tries the latter in containers."""

import json
import os
import signal
import subprocess
import urllib.request
from pathlib import Path

import pytest

from testkit import brokers
from testkit.paths import BINARY
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
EPHEMERAL = [BINARY, "server", "--ephemeral"]


def kcat(address, *arguments, text=""):
    return subprocess.run(["kcat", "-b", address, *arguments], input=text, text=True, capture_output=True, timeout=60)


@pytest.mark.parametrize("ending", ["SIGTERM", "SIGKILL", "parent"])
def test_an_ephemeral_broker_serves_and_leaves_nothing(tmp_path, ending):
    with subprocess.Popen(
        ["sh", "-c", '"$@"; echo $?', "parent", *EPHEMERAL], stdout=subprocess.PIPE, env={"TMPDIR": tmp_path}
    ) as parent:
        try:
            ready = json.loads(parent.stdout.readline())
            assert list(tmp_path.iterdir()) == [Path(ready["data"])]
            kcat(ready["bootstrap"], "-Pt", "t", text="one\n")
            assert kcat(ready["bootstrap"], "-Cet", "t").stdout == "one\n"
            assert json.load(urllib.request.urlopen(ready["registry_url"] + "/subjects")) == []
            parent.kill() if ending == "parent" else os.kill(ready["pid"], signal.Signals[ending])
            assert parent.stdout.read() == {"SIGTERM": b"0\n", "SIGKILL": b"137\n", "parent": b""}[ending]
            wait_until(lambda: not list(tmp_path.iterdir()))
        finally:
            parent.kill()


@pytest.mark.parametrize("variable", ["MARTLET_LOG_DIRS", "MARTLET_LOG_DIR", "MARTLET_METADATA_STORE"])
def test_an_ephemeral_broker_refuses_a_place_for_data(tmp_path, variable):
    result = subprocess.run(
        EPHEMERAL, env={variable: tmp_path, "TMPDIR": tmp_path}, text=True, capture_output=True, timeout=60
    )
    assert result.returncode == 2 and f"{variable}): cannot be set with --ephemeral" in result.stderr
    assert not list(tmp_path.iterdir())


def test_kafkas_variables_cause_one_warning_without_the_option(tmp_path):
    with brokers.Martlet(
        tmp_path, prefix=["env", "KAFKA_NODE_ID=7", "KAFKA_CFG_NUM_PARTITIONS=2", "KAFKA_HOME=/opt"]
    ) as broker:
        [warning] = [line for line in broker.log_text().splitlines() if "KAFKA_" in line]
        assert warning.endswith("without --kafka-env variables=KAFKA_CFG_NUM_PARTITIONS,KAFKA_NODE_ID")
        assert " node=1 " in broker.log_text()


def test_bitnamis_users_log_in_and_nobody_else(tmp_path):
    class FromVariables(brokers.Martlet):
        def command(self):
            return [
                "env",
                f"KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://127.0.0.1:{reserve_port()}",
                f"KAFKA_CFG_LOG_DIRS={self.data}",
                "KAFKA_CLIENT_USERS=ann,bob",
                "KAFKA_CLIENT_PASSWORDS=s3cret${a},s3cret",
                "CLUSTER_ID=shop",
                "MARTLET_HTTP_LISTENERS=",
                "MARTLET_REGISTRY_LISTENERS=",
                self.binary,
                "server",
                "--kafka-env",
            ]

    def log_in(mechanism, user, password):
        return subprocess.Popen(
            [
                "kcat",
                "-Lm60",
                "-b",
                broker.address,
                "-Xsecurity.protocol=SASL_PLAINTEXT",
                f"-Xsasl.mechanism={mechanism}",
                f"-Xsasl.username={user}",
                f"-Xsasl.password={password}",
            ],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    with FromVariables(tmp_path) as broker:
        for mechanism in ("PLAIN", "SCRAM-SHA-512"):
            for user, password, outcome in [
                ("ann", "s3cret${a}", "1 brokers"),
                ("user", "bitnami", "SASL authentication error"),
            ]:
                with log_in(mechanism, user, password) as client:
                    is_seen = any(outcome in line for line in client.stdout)
                    client.kill()
                assert is_seen
        assert "cluster=shop" in broker.log_text() and "s3cret" not in broker.log_text()


@pytest.mark.parametrize(
    "name, content",
    [("bootstrap.checkpoint", ""), ("meta.properties", "version=0\nbroker.id=1\n")],
    ids=["KRaft", "ZooKeeper"],
)
def test_kafkas_own_data_is_refused(tmp_path, name, content):
    broker = brokers.Martlet(tmp_path)
    broker.data.mkdir()
    (broker.data / name).write_text(content)
    with pytest.raises(brokers.StartFailed, match="formatted by Apache Kafka.*martlet import"):
        broker.start()
