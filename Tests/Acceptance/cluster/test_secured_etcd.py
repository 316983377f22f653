"""The certificate or the users of etcd change while a broker runs."""

import base64
import json
import shutil
import urllib.request

import pytest

from testkit import brokers
from testkit.certificates import Identity
from testkit.cli import run
from testkit.clusters import Etcd
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]


class EtcdWithTLS(Etcd):
    def __init__(self, directory, authority):
        super().__init__(directory)
        self.plain_command = [str(word).replace(self.url, self.url.replace("http", "https")) for word in self.command]
        self.certify(authority)
        self.trusted = directory / "trusted.pem"
        self.trusted.write_bytes(authority.chain_pem)
        self.broker_settings = {
            "martlet.metadata.store": self.store.replace("etcd:", "etcds:"),
            "martlet.metadata.store.ca.file": self.trusted,
        }

    def certify(self, authority, *options):
        file = authority.issue("CN=etcd").file
        self.command = [*self.plain_command, "--cert-file", file, "--key-file", file, *options]

    def restart(self, authority, *options):
        self.__exit__()
        self.certify(authority, *options)
        self.__enter__()


def test_a_renewed_authority_is_trusted(tmp_path):
    old, new = Identity(tmp_path, "CN=old"), Identity(tmp_path, "CN=new")
    with EtcdWithTLS(tmp_path, old) as etcd, brokers.Martlet(tmp_path / "broker", etcd.broker_settings) as broker:
        etcd.trusted.write_bytes(old.chain_pem + new.chain_pem)
        etcd.restart(new)
        wait_until(lambda: run(broker, "topic", "create", "later", "--if-not-exists").returncode == 0)


def await_findings(broker, *expected):
    """Waits until these are all that the doctor finds about etcd."""

    def are_found():
        report = run(broker, "doctor").stdout
        return report.count("[etcd.") == len(expected) and all(f"[{name}]" in report for name in expected)

    wait_until(are_found, interval=0.3, what=lambda: run(broker, "doctor").stdout + broker.log_text())


def test_the_doctor_names_a_refused_certificate(tmp_path):
    known = Identity(tmp_path, "CN=known")
    with EtcdWithTLS(tmp_path, known) as etcd, brokers.Martlet(tmp_path / "broker", etcd.broker_settings) as broker:
        etcd.restart(Identity(tmp_path, "CN=unknown"))
        await_findings(broker, "etcd.tls")
        etcd.__exit__()
        await_findings(broker, "etcd.unavailable")
        etcd.restart(known, "--client-cert-auth", "--trusted-ca-file", known.chain_file)
        await_findings(broker, "etcd.tls")
        assert broker.log_text().count("TLS with etcd fails: changes") == 1


def post(etcd, path, token=None, **body):
    headers = {"Authorization": token} if token else {}
    request = urllib.request.Request(f"{etcd.url}/v3/auth/{path}", json.dumps(body).encode(), headers)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
        return json.load(response)


def test_the_doctor_names_a_refused_password_and_a_denied_permission(tmp_path):
    (tmp_path / "password").write_text("first\n")
    with Etcd(tmp_path) as etcd:
        wait_until(etcd.is_healthy)
        post(etcd, "role/add", name="root")
        for user in "root", "broker":
            post(etcd, "user/add", name=user, password="first")
            post(etcd, "user/grant", user=user, role="root")
        post(etcd, "enable")
        token = post(etcd, "authenticate", name="root", password="first")["token"]
        settings = {
            "martlet.metadata.store": etcd.store,
            "martlet.metadata.store.user": "broker",
            "martlet.metadata.store.password.file": tmp_path / "password",
        }
        with brokers.Martlet(tmp_path / "broker", settings) as broker:
            post(etcd, "user/changepw", token, name="broker", password="second")
            await_findings(broker, "etcd.login")
            post(etcd, "user/revoke", token, name="broker", role="root")
            post(etcd, "user/changepw", token, name="broker", password="first")
            await_findings(broker, "etcd.permission")
            post(etcd, "user/grant", token, user="broker", role="root")
            await_findings(broker)


def test_a_user_who_is_not_root_sees_the_members_and_an_emptied_etcd(tmp_path):
    (tmp_path / "password").write_text("secret\n")

    def enable_logins():
        wait_until(etcd.is_healthy)
        for name in "root", "broker":
            post(etcd, "role/add", name=name)
            post(etcd, "user/add", name=name, password="secret")
            post(etcd, "user/grant", user=name, role=name)
        first, end = (base64.b64encode(key).decode() for key in (b"/martlet/tested/", b"/martlet/tested0"))
        post(etcd, "role/grant", name="broker", perm={"permType": "READWRITE", "key": first, "range_end": end})
        post(etcd, "enable")

    with Etcd(tmp_path) as etcd:
        enable_logins()
        settings = {
            "martlet.metadata.store": etcd.store,
            "martlet.metadata.store.user": "broker",
            "martlet.metadata.store.password.file": tmp_path / "password",
        }
        with brokers.Martlet(tmp_path / "broker", settings) as broker:
            assert "1 of 1 member serving" in run(broker, "doctor", "--strict", status=0).stdout
            etcd.__exit__()
            shutil.rmtree(tmp_path / "etcd")
            etcd.__enter__()
            await_findings(broker, "etcd.emptied")
            assert "stop no broker" in run(broker, "doctor").stdout
            enable_logins()
            await_findings(broker, "etcd.unfollowed")
            run(broker, "cluster", "recover", status=0)
            await_findings(broker)


def test_the_doctor_watches_the_certificate_for_etcd(tmp_path):
    authority = Identity(tmp_path)
    client = authority.issue("O=brokers", days=1)
    etcd = EtcdWithTLS(tmp_path, authority)
    etcd.certify(authority, "--client-cert-auth", "--trusted-ca-file", authority.chain_file)
    files = {f"martlet.metadata.store.{kind}.file": client.file for kind in ("certificate", "key")}
    with etcd, brokers.Martlet(tmp_path / "broker", etcd.broker_settings | files) as broker:
        wait_until(lambda: "the certificate of O=brokers" in run(broker, "doctor", status=0).stdout)
        client.file.write_bytes(client.chain_pem)
        wait_until(lambda: "[tls.unusable]" in run(broker, "doctor").stdout, interval=1)
