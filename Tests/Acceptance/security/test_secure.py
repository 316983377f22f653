"""What `martlet secure` prints works when it is pasted, and `martlet doctor` names what is not safe."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from testkit import brokers, clusters
from testkit.certificates import Identity
from testkit.paths import BINARY, ROOT
from testkit.programs import Program
from testkit.reserved_ports import reserve_ports
from testkit.selection import need
from testkit.tools import Tools
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet


def shell(line, environment=None):
    folders = [BINARY.parent, Path(sys.executable).parent, f"{brokers.KAFKA_HOME}/bin", clusters.etcd_path()]
    environment = (environment or brokers.broker_environment()) | {"PATH": os.pathsep.join(map(str, folders))}
    return subprocess.run(["bash", "-ec", line], env=environment, text=True, capture_output=True, timeout=120)


def output(line, environment=None):
    done = shell(line, environment)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def findings(options):
    codes = [each["code"] for each in json.loads(shell(f"martlet doctor --json {options}").stdout)["findings"]]
    return [
        code for code in codes if re.match(r"data\.open|tls\.|certificate\.|etcd\.|listener\.(open|unencrypted)", code)
    ]


class Secured(brokers.Martlet):
    """A broker that is started by the printed line."""

    def __init__(self, directory, options="", arguments=()):
        super().__init__(directory)
        clients, others = reserve_ports(2)
        self.secure = f"martlet secure --data {self.data} --port {clients} --inter-broker-port {others} {options}"
        self.printed, self.arguments = output(self.secure), arguments
        self.config = self.lines("martlet server")[0].split()[-1]
        self.login = f"--command-config {self.data}/security/client.properties"

    def lines(self, start):
        return re.findall(rf"^    ((?:{start}).*)", self.printed, re.MULTILINE)

    def command(self):
        return [BINARY, *self.lines("martlet server")[0].split()[1:], *self.arguments]


@pytest.mark.nightly
def test_the_printed_lines_start_a_broker_and_connect(tmp_path):
    broker = Secured(tmp_path)
    folder = broker.data / "security"
    assert {path.stat().st_mode & 0o777 for path in folder.rglob("*") if path.is_file()} == {0o600}
    key = (folder / "authority.key").rename(tmp_path / "taken-off")
    assert findings(f"--config {broker.config}") == []
    with broker:
        output(f"martlet topic create first {broker.login}")
        assert "--authority-key" in shell(broker.secure).stderr
        output(f"{broker.secure} --authority-key {key}")
        wait_until(lambda: "TLS is renewed listener=CLIENTS" in broker.log_text())
        lines = broker.lines("martlet topic|kcat|python3|kafka-")
        assert len(lines) == 4
        for line in lines:
            assert "first" in output(line, Tools(need("KAFKA_HOME"), broker).environment())
        password = re.search("sasl.password=(.*)", (folder / "librdkafka.properties").read_text())[1]
        assert password not in broker.printed + broker.log_text() + Path(broker.config).read_text()


def test_secured_data_is_not_served_by_other_settings(tmp_path):
    broker = Secured(tmp_path)
    place = f"--listen localhost:0 --data {broker.data}"
    for options in (place, f"{place} --config {ROOT}/packaging/server.properties"):
        assert "open to everybody" in shell(f"timeout 60 martlet server {options}").stderr
        assert findings(options) == ["data.open"]
    assert (
        "the listeners are CLIENTS, BROKERS"
        in shell(f"timeout 60 martlet server {place} --config {broker.config}").stderr
    )
    with broker:
        shutil.rmtree(broker.data / "security")
    assert "secured in its last run" in shell(f"timeout 60 martlet server {place}").stderr
    for settings in ({"martlet.security.accept.open": "true"}, {}):
        with brokers.Martlet(tmp_path, settings) as opened:
            output(f"martlet topic list -b {opened.address}")
            assert "without logins or ACLs" in opened.log_text() or not settings


@pytest.mark.parametrize("way", ["With the broker's certificate", "With a password in the settings"])
def test_the_way_back_for_a_deleted_administrator(tmp_path, way):
    broker = Secured(tmp_path)
    (tmp_path / "secured").symlink_to(broker.data)
    ports = dict(zip(("9092", "9093"), re.findall(r"port (\d+)", broker.secure)))
    page = re.sub("909[23]", lambda port: ports[port[0]], (ROOT / "docs/operate/security/LOCKED-OUT.md").read_text())
    blocks = {
        section.split("\n")[0]: [
            f"cd {tmp_path}\n{block}" for block in re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
        ]
        for section in page.split("\n## ")
    }
    *start, add = blocks[way]
    with broker:
        output(f"martlet user delete admin --yes {broker.login}")
        assert shell(f"martlet user list {broker.login}").returncode == 1
        output(*blocks["A new password"])
        if start:
            assert broker.stop() == 0
            broker.command = lambda: [
                "env",
                f"PATH={BINARY.parent}:/usr/bin",
                "bash",
                "-ec",
                start[0].replace("martlet server", "exec martlet server"),
            ]
            broker.start()
            del broker.command
        output(add)
        broker.restart_after_kill()
        assert "admin" in output(*blocks["Afterwards"])


@contextlib.contextmanager
def secured_etcd(etcd, broker):
    """Runs etcd with the settings that were printed for the broker. Logins are not turned on yet."""
    for name in ("authority.pem", "etcd/member.pem", "etcd/peer.pem", "etcd/peer-authority.pem"):
        shutil.copy(broker.data / "security" / name, broker.directory)
    variables = [line.replace("/etc/etcd", str(broker.directory)) for line in broker.lines("ETCD_")]
    with Program(
        "env", *variables, *(str(word).replace("http:", "https:") for word in etcd.command), "--bcrypt-cost", 4
    ):
        wait_until(lambda: shell("; ".join([*broker.lines("export"), "etcdctl endpoint health"])).returncode == 0)
        yield


def test_a_cluster_over_an_etcd_with_certificates_and_logins(tmp_path):
    etcd = clusters.Etcd(tmp_path)
    store = "--etcd " + etcd.store.replace("etcd:", "etcds:")
    first = Secured(tmp_path, store)
    second = Secured(tmp_path, f"{store} --broker 127.0.0.1", ["--data", tmp_path / "second"])
    folder, exports = first.data / "security", "; ".join(first.lines("export"))

    def etcdctl(user, words):
        return shell(f"{exports}; etcdctl --user {user}:$(< {folder}/etcd/{user.split('-')[0]}.password) {words}")

    with secured_etcd(etcd, first):
        assert findings(f"--config {first.config}") == ["etcd.open"]
        output("\n".join(first.lines("export|etcdctl")))
        assert findings(f"--config {first.config}") == []
        assert "permission denied" in etcdctl("martlet-tested", "get /martlet/other/x").stderr
        with first, second:
            for topic in ("one", "two"):
                # Setting a password ends the user's tokens.
                assert (
                    etcdctl(
                        "root", f"user passwd martlet-tested --interactive=false < {folder}/etcd/martlet.password"
                    ).returncode
                    == 0
                )
                output(
                    f"martlet topic create {topic} --replication-factor 2 --config min.insync.replicas=2 {first.login}"
                )
                output(f"echo hello | martlet produce {topic} {first.login}")
            assert "token" not in first.log_text()


def test_a_broker_grows_to_an_etcd_with_certificates_and_logins(tmp_path):
    etcd, first = clusters.Etcd(tmp_path), Secured(tmp_path)
    store = "--etcd " + etcd.store.replace("etcd:", "etcds:")
    first.printed = output(f"{first.secure} {store}")
    (grow,) = first.lines("martlet cluster grow")
    with secured_etcd(etcd, first):
        output("\n".join(first.lines("export|etcdctl")))
        with open(first.config, "a") as settings:
            print(*first.lines("martlet.metadata.store"), sep="\n", file=settings)
        assert "martlet cluster grow" not in output(f"{first.secure} {store}")
        with first:
            output(f"martlet topic create kept {first.login}; echo hello | martlet produce kept {first.login}")
            assert "needs an address with etcds://" in shell(grow.replace("etcds:", "etcd:")).stderr
            output(grow)
            first.restart_after_kill()
            with Secured(tmp_path, f"{store} --broker 127.0.0.1", ["--data", tmp_path / "second"]):
                assert "kept is on 2" in output(f"martlet cluster move kept --to 2 {first.login}")
                assert output(f"martlet consume kept --from beginning --until-end {first.login}") == "hello\n"


def test_doctor_names_what_is_not_safe(tmp_path):
    root = Identity(tmp_path)
    for settings, expected in [
        ({}, ["listener.open"]),
        ({"ssl.client.auth": "required"}, []),
        ({"ssl.cipher.suites": "TLS_RSA_WITH_AES_128_GCM_SHA256"}, ["tls.ciphers", "listener.open"]),
        ({"ssl.keystore.location": root.issue("CN=broker", days=3).file}, ["certificate.ends", "listener.open"]),
        ({"ssl.keystore.location": root.issue("CN=broker", days=-3).file}, ["certificate.ended", "listener.open"]),
        ({"martlet.registry.listeners": "0.0.0.0:0"}, ["listener.open"] * 2),
        ({"ssl.keystore.location": "/missing"}, ["tls.unusable", "listener.open"]),
        (
            {"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "SCRAM-SHA-256"},
            ["listener.unencrypted"],
        ),
    ]:
        options = " ".join(f"--set {key}={value}" for key, value in (root.broker_settings() | settings).items())
        assert sorted(findings(f"--listen 0.0.0.0:0 --data {tmp_path}/data {options}")) == sorted(expected)
