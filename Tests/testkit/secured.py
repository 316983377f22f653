"""Brokers with a listener for each security protocol, and Martlet's commands as their clients."""

import json
import os

from testkit import brokers
from testkit.certificates import Identity
from testkit.cli import martlet
from testkit.paths import BINARY
from testkit.reserved_ports import reserve_ports
from testkit.sasl import jaas

AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin;User:broker;User:CN=broker",
}
PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]


def password_of(user):
    return f"{user}:s3cret"


def trusting(key, directory):
    """The settings of a broker that takes the tokens of this key."""
    (directory / "keys").write_text(json.dumps({"keys": [key.public]}))
    return {
        "sasl.oauthbearer.jwks.endpoint.url": (directory / "keys").as_uri(),
        "sasl.oauthbearer.expected.audience": "martlet",
        "sasl.oauthbearer.expected.issuer": "provider",
    }


BROKERS_LOG_IN = {
    "inter.broker.listener.name": "SASL_SSL",
    "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
    "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": jaas(
        "Scram", username="broker", password=password_of("broker")
    ),
}


def output(done):
    assert done.returncode == 0, done.stderr
    return done.stdout


class Secured(brokers.Martlet):
    """Its `protocols` may be changed between starts."""

    def __init__(self, directory, settings=None, protocols=PROTOCOLS, authority=None, ports=None):
        super().__init__(directory)
        self.authority, self.protocols = authority or Identity(self.directory), protocols
        self.ports = dict(zip(PROTOCOLS, ports or reserve_ports(len(PROTOCOLS))))
        self.settings = {
            "log.dirs": self.data,
            "ssl.keystore.location": self.authority.issue("CN=broker").file,
            "ssl.truststore.location": self.authority.chain_file,
            **(settings or {}),
        }

    def address_of(self, protocol):
        return f"{self.host}:{self.ports[protocol]}"

    def command(self):
        settings = self.settings | {
            "listeners": ",".join(f"{each}://{self.address_of(each)}" for each in self.protocols)
        }
        return [BINARY, "server", *(f"--set={key}={value}" for key, value in settings.items())]

    def client(self, protocol="SASL_SSL", user="admin"):
        """Settings in the names of librdkafka."""
        settings = {"bootstrap.servers": self.address_of(protocol), "security.protocol": protocol}
        if protocol.endswith("SSL"):
            settings["ssl.ca.location"] = str(self.authority.chain_file)
        if protocol.startswith("SASL"):
            settings |= {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": password_of(user)}
        return settings

    def file(self, settings):
        return self.authority.write("".join(f"{key}={value}\n" for key, value in settings.items()).encode())

    def run(self, *arguments, client=None, stdin="", **environment):
        settings = self.file(client or self.client())
        return martlet(*arguments, "--command-config", settings, input=stdin, env=os.environ | environment, timeout=120)

    def call(self, *arguments, **options):
        return output(self.run(*arguments, **options))

    def add_users(self, *users, client=None):
        for user in users:
            self.call("user", "create", user, stdin=password_of(user) + "\n", client=client or self.client("PLAINTEXT"))
