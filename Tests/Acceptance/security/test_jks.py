"""Key stores and trust stores in Java's format JKS."""

import ssl
import subprocess

import pytest
from confluent_kafka import Producer
from cryptography.hazmat.primitives.asymmetric import rsa

from testkit import mirrors
from testkit.brokers import StartFailed
from testkit.certificates import Identity
from testkit.cli import call, martlet
from testkit.java_key_stores import jks
from testkit.raw import Raw
from testkit.selection import need

pytestmark = pytest.mark.martlet


@pytest.fixture
def root(tmp_path):
    return Identity(tmp_path)


@pytest.fixture
def start(make_broker, root):
    """Starts a broker that requires certificates of clients. The settings are given without `ssl.`."""

    def start(stores):
        settings = {"ssl.keystore.type": "JKS", "ssl.truststore.type": "JKS", "ssl.client.auth": "required"}
        settings |= {f"ssl.{name}": value for name, value in stores.items()}
        return make_broker(settings=root.broker_settings() | settings).start()

    return start


def shown_name(broker, context, host="localhost"):
    """The common name of the broker's certificate; None if the broker does not serve the client."""
    raw = Raw(broker)
    try:
        raw.socket = context.wrap_socket(raw.socket, server_hostname=host)
        assert raw.api_versions()[0] == 0
        return raw.socket.getpeercert()["subject"][0][0][1]
    except (ssl.SSLError, ConnectionError):
        return None
    finally:
        raw.close()


def produce(broker, root, client):
    settings = {"bootstrap.servers": broker.address, "security.protocol": "SSL", "ssl.ca.location": root.chain_file}
    producer = Producer(settings | {"ssl.key.location": client.file, "ssl.certificate.location": client.file})
    producer.produce("orders", b"tea")
    assert producer.flush(60) == 0


def properties(root, settings):
    return root.write("".join(f"{name}={value}\n" for name, value in settings.items()).encode())


def keytool(*arguments):
    return subprocess.run(["keytool", *map(str, arguments)], check=True, capture_output=True, text=True).stdout


def test_listeners_commands_mirrors_and_the_doctor_read_them(start, make_broker, root):
    ann = root.issue("CN=ann")
    own = root.issue("CN=middle", host=None).issue("CN=broker")
    trust = {"truststore.location": root.write(jks("trusting", trusted=[root])), "truststore.password": "trusting"}
    broker = start(
        trust
        | {
            "keystore.location": root.write(jks("kälte🔑", keys=[own], key_password="sesame")),
            "keystore.password": "kälte🔑",
            "key.password": "sesame",
        }
    )
    produce(broker, root, ann)

    # As in Java, a trust store needs no password, and a key has that of its store unless another is given.
    client = {
        "security.protocol": "SSL",
        "ssl.truststore.location": trust["truststore.location"],
        "ssl.keystore.location": root.write(jks("keeping", keys=[ann])),
        "ssl.keystore.password": "keeping",
    }
    file = properties(root, client)
    read = call(broker, "consume", "orders", "--from", "beginning", "--count", "1", "--command-config", file)
    assert read == "tea\n"

    target = make_broker("target", settings=mirrors.SETTINGS).start()
    mirrors.create(broker, target, "orders", "--from-config", file)
    mirrors.wait_for(target, lambda row: row["verifiedOffset"] == 1)

    ending = root.write(jks("keeping", keys=[root.issue("CN=ending", days=3)]))
    settings = root.broker_settings() | {"ssl.keystore.location": ending, "ssl.keystore.password": "keeping"}
    assert (
        "CN=ending" in martlet("doctor", "--config", properties(root, settings | {"log.dirs": root.directory})).stdout
    )


def test_a_key_in_a_trust_store_is_trusted_without_its_issuers(start, root):
    ann = root.issue("CN=ann")
    broker = start({"truststore.location": root.write(jks("trusting", keys=[ann]))})
    assert shown_name(broker, root.client(ann)) == "broker"
    assert shown_name(broker, root.client(root.issue("CN=bob"))) is None


def test_what_refuses_the_start(start, root):
    own = root.issue("CN=broker")
    store = jks("sesame", keys=[own])
    another_date = store[:23] + b"\1" + store[24:]
    for content, reason in [
        (jks("barley", keys=[own]), "has another password, or is damaged"),
        (another_date, "has another password, or is damaged"),
        (jks("sesame", keys=[own], key_password="barley"), 'alias "key-0": check ssl.key.password'),
        (jks("sesame", trusted=[root]), "has no private key"),
        (store[:100], "ends in the middle of an entry"),
        (store[:-1], "lacks its digest"),
        (store[:7] + b"\3" + store[8:], "unknown version 3"),
        (store[:15] + b"\3" + store[16:], "unknown kind 3"),
    ]:
        with pytest.raises(StartFailed, match=reason):
            start({"keystore.location": root.write(content), "keystore.password": "sesame"})
    with pytest.raises(StartFailed, match="ssl.truststore.location: .* has another password"):
        start({"truststore.location": root.write(jks("barley", trusted=[root])), "truststore.password": "sesame"})


@pytest.mark.nightly
def test_stores_of_keytool_with_several_aliases(start, root):
    need("KAFKA_HOME")  # Java is installed with it.
    keys, trusted = root.directory / "keys.jks", root.directory / "trusted.jks"
    other_root = Identity(root.directory, "CN=other root")
    middle = root.issue("CN=middle", host=None)
    identities = {
        "rsa": middle.issue("CN=rsa", host="rsa.example", key=rsa.generate_private_key(65537, 2048)),
        "ec": root.issue("CN=ec", host="ec.example"),
    }
    for alias, identity in identities.items():
        keytool(
            *("-importkeystore", "-srckeystore", identity.pkcs12("import"), "-srcstorepass", "import"),
            *("-srcalias", "own", "-destalias", alias, "-destkeystore", keys, "-deststoretype", "JKS"),
            *("-deststorepass", "keeping", "-destkeypass", "sesame"),
        )
    for alias, authority in {"first": root, "second": other_root}.items():
        keytool(
            *("-importcert", "-noprompt", "-alias", alias, "-file", authority.chain_file),
            *("-keystore", trusted, "-storetype", "JKS", "-storepass", "trusting"),
        )
    assert {path.read_bytes()[:4].hex() for path in (keys, trusted)} == {"feedfeed"}

    broker = start(
        {
            "keystore.location": keys,
            "keystore.password": "keeping",
            "key.password": "sesame",
            "truststore.location": trusted,
            "truststore.password": "trusting",
        }
    )
    for alias in identities:
        assert shown_name(broker, root.client(root.issue("CN=ann")), host=f"{alias}.example") == alias
    produce(broker, root, other_root.issue("CN=bob"))
    stranger = Identity(root.directory).issue("CN=eve")
    assert shown_name(broker, root.client(stranger), host="ec.example") is None


@pytest.mark.nightly
def test_keytool_reads_the_stores_of_the_other_tests(root):
    need("KAFKA_HOME")
    store = root.write(jks("keeping", keys=[root.issue("CN=ann")], trusted=[root], key_password="sesame"))
    request = keytool("-certreq", "-alias", "key-0", "-keystore", store, "-storepass", "keeping", "-keypass", "sesame")
    assert "CERTIFICATE REQUEST" in request
