"""The certificate or the users of etcd change while a broker runs."""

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
