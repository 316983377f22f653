"""The broker's service of public compose files, with only the image changed.

The files that they mount are generated.
"""

import json
import re
import shlex
from pathlib import Path

import pytest

from outside import carry_record
from testkit.certificates import Identity
from testkit.java_key_stores import jks

pytestmark = pytest.mark.nightly
SERVICES = json.loads(Path(__file__).with_name("compose-environments.json").read_text())
# By commit: the reason, and the variables without which the broker starts.
REFUSED = {
    "603f394a26cb": ("protects nothing without authorizer.class.name", ["KAFKA_CFG_ALLOW_EVERYONE_IF_NO_ACL_FOUND"])
}
JAAS = b"""KafkaServer {
    org.apache.kafka.common.security.plain.PlainLoginModule required
    username="adminplain" password="password" user_adminplain="password";
};
"""
# Kafbat's file also has sections that the broker does not use, and could not.
OTHER_JAAS_SECTIONS = b"""KafkaClient {
    org.apache.kafka.common.security.plain.PlainLoginModule required user_adminplain="password";
};
Client {
    org.apache.zookeeper.server.auth.DigestLoginModule required username="zookeeper" password="password";
};
"""


def setting(service, name):
    return service["environment"].get(f"KAFKA_{name}") or service["environment"].get(f"KAFKA_CFG_{name}", "")


def mounts(service, network, authority):
    keys = jks("password", keys=[authority.issue("CN=broker")])
    trust = jks("password", trusted=[authority])
    files = {
        setting(service, "SSL_KEYSTORE_FILENAME") or "kafka.keystore.jks": keys,
        "broker_jaas.conf": JAAS,
        setting(service, "SSL_TRUSTSTORE_FILENAME") or "kafka.truststore.jks": trust,
        "kafka_jaas.conf": JAAS,
        "kafka_server.conf": JAAS + OTHER_JAAS_SECTIONS,
        **{file: b"password\n" for name, file in service["environment"].items() if name.endswith("_CREDENTIALS")},
    }
    secrets = authority.directory / "secrets"
    secrets.mkdir()
    for name, content in files.items():
        (secrets / name).write_bytes(content)
    sources = {"secrets": secrets, "certs": secrets, "jaas": secrets, **{name: secrets / name for name in files}}
    return [f"--volume={sources.get(Path(target).name) or network.volume()}:{target}" for target in service["mounts"]]


def clients(service, authority):
    """The port of each advertised listener, with a client's settings."""
    protocols = dict(re.findall(r"([\w-]+):(\w+)", setting(service, "LISTENER_SECURITY_PROTOCOL_MAP")))
    own = authority.issue("CN=client").file
    for name, port in re.findall(r"([\w-]+)://[^:]*:(\d+)", setting(service, "ADVERTISED_LISTENERS")) or [
        ("PLAINTEXT", 9092)
    ]:
        settings = {"security.protocol": (protocol := protocols.get(name, name))}
        if "SSL" in protocol:
            settings |= {
                "ssl.ca.location": authority.chain_file,
                "ssl.certificate.location": own,
                "ssl.key.location": own,
                "ssl.endpoint.identification.algorithm": "none",
            }
        if "SASL" in protocol:
            settings |= {"sasl.mechanism": "PLAIN", "sasl.username": "adminplain", "sasl.password": "password"}
            if users := setting(service, "CLIENT_USERS"):
                yield (
                    port,
                    settings
                    | {
                        "sasl.mechanism": "SCRAM-SHA-256",
                        "sasl.username": users.split(",")[0],
                        "sasl.password": setting(service, "CLIENT_PASSWORDS").split(",")[0],
                    },
                )
        yield port, settings


@pytest.mark.parametrize(
    "service", SERVICES, ids=[f"{each['source'].split(':')[0]}-{each['commit']}" for each in SERVICES]
)
def test_every_listener_carries_a_record(service, network, tmp_path):
    authority = Identity(tmp_path)
    options = ["--add-host=host.docker.internal:127.0.0.1", *mounts(service, network, authority)]
    if "entrypoint" in service:
        options.append(f"--entrypoint={json.dumps(shlex.split(service['entrypoint']))}")
    reason, variables = REFUSED.get(service["commit"], (None, []))
    if reason:
        refused = network.start(*options, hostname=service["service"], environment=service["environment"])
        assert refused.wait() == 2
        assert all(text in refused.log() for text in [reason, *variables])
    environment = {name: value for name, value in service["environment"].items() if name not in variables}
    broker = network.start(*options, hostname=service["service"], environment=environment).await_log()
    for command in filter(None, ["/usr/libexec/martlet/healthcheck", service["healthcheck"], service.get("postStart")]):
        broker.exec("sh", "-c", command)
    if setting(service, "AUTO_CREATE_TOPICS_ENABLE") == "false":
        broker.exec("martlet", "topic", "create", "orders")
    for port, settings in clients(service, authority):
        carry_record(broker, port, settings=settings)
