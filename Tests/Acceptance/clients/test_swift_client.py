"""MartletClient against Apache Kafka and clusters, beside other clients, and as a dependency.

It needs `make build-tests`.
"""

import contextlib
import datetime
import decimal
import importlib
import json
import os
import re
import signal
import subprocess
import uuid
from pathlib import Path

import confluent_kafka
import pytest
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext, StringDeserializer, StringSerializer

from testkit import brokers, clusters, kerberos, sasl
from testkit.paths import CLIENT_BUILD, JAVA_SOURCES, ROOT
from testkit.programs import Program, wait_while_running
from testkit.reserved_ports import reserve_port
from testkit.secured import AUTHORIZER, Secured, password_of, trusting
from testkit.selection import need

pytestmark = [pytest.mark.nightly, pytest.mark.martlet, pytest.mark.timeout(900)]

EXERCISER = [CLIENT_BUILD / "ClientExerciser"]
SETTINGS = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0,
    "share.coordinator.state.topic.num.partitions": 3,
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
    "group.consumer.heartbeat.interval.ms": 500,
    "group.consumer.min.heartbeat.interval.ms": 500,
}
SCHEMA = json.dumps(
    {
        "type": "record",
        "name": "Sample",
        "fields": [
            {"name": name, "type": kind}
            for name, kind in {
                "number": "int",
                "note": ["null", "string"],
                "ratio": "double",
                "tags": {"type": "map", "values": {"type": "array", "items": "long"}},
                "blob": "bytes",
                "price": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
                "time": {"type": "long", "logicalType": "timestamp-millis"},
                "day": {"type": "int", "logicalType": "date"},
                "id": {"type": "string", "logicalType": "uuid"},
            }.items()
        ],
    }
)


def sample(number):
    return {
        "number": number,
        "note": "odd" if number % 2 else None,
        "ratio": 0.1,
        "tags": {"größe": [-(2**63), 2**63 - 1]},
        "blob": bytes([0, 127, 128, 255]),
        "price": decimal.Decimal("-12.50"),
        "day": datetime.date(1969, 12, 31),
        "time": datetime.datetime.fromtimestamp(1_700_000_000.123, datetime.UTC),
        "id": uuid.UUID("123e4567-e89b-12d3-a456-426614174000"),
    }


def make_cluster(kind, directory):
    if "kafka" in kind:
        need("KAFKA_HOME")
    return {
        "martlet-1": brokers.Martlet,
        "martlet-3": clusters.Cluster,
        "kafka-1": brokers.Kafka,
        "kafka-3": clusters.KafkaCluster,
    }[kind](directory, SETTINGS)


def properties(cluster, settings):
    path = cluster.directory / uuid.uuid4().hex
    path.write_text(
        "".join(f"{key}={value}\n" for key, value in ({"bootstrap.servers": cluster.address} | settings).items())
    )
    return path


def output(*command, stderr=subprocess.PIPE, **options):
    done = subprocess.run(command, text=True, stdout=subprocess.PIPE, stderr=stderr, **options)
    assert done.returncode == 0, done.stdout[-20_000:] + (done.stderr or "")[-5_000:]
    return done.stdout


def create(cluster, *topics):
    admin = AdminClient({"bootstrap.servers": cluster.address})
    for created in admin.create_topics([NewTopic(topic, 6) for topic in topics]).values():
        created.result()


def messages(cluster, topic):
    consumer = confluent_kafka.Consumer(
        {"bootstrap.servers": cluster.address, "group.id": "unused", "enable.partition.eof": True}
    )
    consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0) for partition in range(6)])
    found, ended = [], set()
    with contextlib.closing(consumer):
        while len(ended) < 6:
            message = consumer.poll(120)
            assert not message.error() or message.error().name() == "_PARTITION_EOF"
            ended.add(message.partition()) if message.error() else found.append(message)
    return found


def latest(program, prefix):
    """The number in the last line with this prefix."""
    return next((int(line.split()[-1]) for line in reversed(program.lines) if line.startswith(prefix)), 0)


@pytest.fixture(scope="session")
def java(tmp_path_factory):
    place, libraries = (
        tmp_path_factory.mktemp("peer"),
        ("avro", "avro-guava-dependencies", "jackson-core-asl", "jackson-mapper-asl"),
    )
    path = ":".join(
        [str(place), f"{need('KAFKA_HOME')}/libs/*", *(f"/usr/share/java/{name}.jar" for name in libraries)]
    )
    output("javac", "-proc:none", "-cp", path, "-d", place, JAVA_SOURCES / "avro/Peer.java")
    return ["java", "-XX:TieredStopAtLevel=1", "-cp", path, "Peer"]


def run_suites(cluster, suites):
    printed = output(
        CLIENT_BUILD / "martletPackageTests.xctest",
        "--testing-library",
        "swift-testing",
        "--filter",
        rf"^MartletClientTests\.({suites})Tests",
        env=os.environ | {"CLIENT_BOOTSTRAP": cluster.address},
        stderr=subprocess.STDOUT,
    )
    print(re.search(r"Test run with [1-9].* passed.*", printed)[0])


@pytest.mark.parametrize("kind", ["martlet-3", "kafka-1", "kafka-3"])
def test_the_swift_tests(kind, tmp_path):
    with make_cluster(kind, tmp_path) as cluster:
        run_suites(cluster, "Producing|Consuming|Transacting|Administering|Sharing")
        if kind == "kafka-1":
            output(
                f"{brokers.KAFKA_HOME}/bin/kafka-features.sh",
                "--bootstrap-server",
                cluster.address,
                "downgrade",
                "--feature",
                "transaction.version=1",
            )
            run_suites(cluster, "Transacting")


@pytest.mark.parametrize("kind", ["martlet-1", "martlet-3", "kafka-1", "kafka-3"])
def test_copies_are_exact_while_brokers_die_and_hang(kind, tmp_path):
    copies = ["n-classic", "n-consumer"]
    with make_cluster(kind, tmp_path) as cluster:
        create(cluster, "n", *copies)
        settings = {
            "request.timeout.ms": 5000,
            "heartbeat.interval.ms": 500,
            "max.poll.interval.ms": 15000,
            "transaction.timeout.ms": 180_000,
            # No record may expire while Kafka starts, which was seen to take 150 s on a busy machine.
            "delivery.timeout.ms": 900_000,
        }
        with Program(*EXERCISER, properties(cluster, settings), "pipeline", "n", stdin=subprocess.PIPE) as pipeline:

            def reach(count=None):
                count = count or max(latest(pipeline, copy) for copy in copies) + 300
                wait_while_running([pipeline], lambda: all(latest(pipeline, copy) >= count for copy in copies))

            reach()
            if kind.endswith("1"):
                for _ in range(2):
                    cluster.restart_after_kill()
                    reach()
            else:
                for broker in cluster.brokers:
                    cluster.kill([broker], meanwhile=reach)
                    cluster.heal()
                cluster.brokers[0].process.send_signal(signal.SIGSTOP)
                reach()
                cluster.brokers[0].process.send_signal(signal.SIGCONT)
            pipeline.process.stdin.close()
            reach(count := int(pipeline.wait_for("^wrote").split()[1]))
        for topic in ["n", *copies]:
            numbers = [int(message.value()) for message in messages(cluster, topic)]
            assert sorted(numbers, key=lambda number: number % 50) == sorted(
                range(count), key=lambda number: number % 50
            ), topic
        print(f"{count} records, {sum('was aborted' in line for line in pipeline.lines)} aborts")


@pytest.mark.parametrize("form, codec", [("-avro", "none"), ("", "gzip"), ("", "snappy"), ("", "lz4"), ("", "zstd")])
def test_java_and_python_read_and_write_the_same(registry, java, form, codec):
    broker, schemas = registry.broker, SchemaRegistryClient({"url": registry.url})
    file = properties(broker, {"schema.registry.url": registry.url, "schema": SCHEMA, "compression.type": codec})
    value, encode, decode = (
        (sample, AvroSerializer(schemas, SCHEMA), AvroDeserializer(schemas))
        if form
        else ("value-{}".format, StringSerializer(), StringDeserializer())
    )
    create(broker, "swift", "java", "python")
    output(*EXERCISER, file, "write" + form, "swift")
    output(*java, file, "write" + form, "java")
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": broker.address, "partitioner": "murmur2_random", "compression.type": codec}
    )
    for number in range(100):
        encoded = encode(value(number), SerializationContext("python", "value"))
        producer.produce("python", encoded, str(number * number * 7919), headers={"number": str(number)})
    assert producer.flush(60) == 0

    read = sorted(messages(broker, "swift"), key=lambda message: int(message.key()))
    assert [decode(message.value(), SerializationContext("swift", "value")) for message in read] == [
        *map(value, range(100))
    ]
    places = sorted(f"{message.key().decode()} {message.partition()}" for message in read)
    for reader, topic in [(java, "swift"), (EXERCISER, "java"), (EXERCISER, "python")]:
        assert sorted(output(*reader, file, "read" + form, topic).splitlines()) == places


def test_python_reads_and_writes_the_same_nested_protobuf_message(registry, tmp_path, monkeypatch):
    schema = 'syntax = "proto3"; message First {} message Second { message Note { string text = 1; } }'
    (tmp_path / "nested.proto").write_text(schema)
    output("protoc", "--python_out=.", "nested.proto", cwd=tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    note = importlib.import_module("nested_pb2").Second.Note
    broker, schemas = registry.broker, SchemaRegistryClient({"url": registry.url})
    file = properties(broker, {"schema.registry.url": registry.url, "schema": schema})
    create(broker, "swift", "python")

    output(*EXERCISER, file, "write-protobuf", "swift")
    decode = ProtobufDeserializer(note, {}, schemas)
    written = {}
    for message in messages(broker, "swift"):
        written[decode(message.value(), SerializationContext("swift", "value")).text] = message.value()
    assert written.keys() == {f"value-{number}" for number in range(100)}

    encode = ProtobufSerializer(note, schemas)
    encoded = encode(note(text="value-7"), SerializationContext("python", "value"))
    # The first five bytes have the schema's id. The indexes of the message follow.
    assert encoded[5:] == written["value-7"][5:]
    producer = confluent_kafka.Producer({"bootstrap.servers": broker.address})
    producer.produce("python", encoded, "key", partition=0, headers={"number": "7"})
    assert producer.flush(60) == 0
    assert output(*EXERCISER, file, "read-protobuf", "python") == "key 0\n"


@pytest.mark.parametrize("partitioner", ["consistent_random", "fnv1a_random"])
def test_keys_go_to_the_partitions_of_librdkafka(broker, partitioner):
    create(broker, "swift", "python")
    output(*EXERCISER, properties(broker, {"partitioner": partitioner}), "write", "swift")
    producer = confluent_kafka.Producer({"bootstrap.servers": broker.address, "partitioner": partitioner})
    for number in range(100):
        producer.produce("python", key=str(number * number * 7919))
    assert producer.flush(60) == 0
    swift, python = (
        {each.key(): each.partition() for each in messages(broker, topic)} for topic in ("swift", "python")
    )
    assert swift == python and len(swift) == 100


@pytest.mark.parametrize("kind", ["martlet-1", "kafka-1"])
def test_a_group_is_shared_with_java(kind, java, tmp_path):
    with make_cluster(kind, tmp_path) as cluster:
        assignors = ("RangeAssignor", "RoundRobinAssignor", "CooperativeStickyAssignor")
        kinds = {
            name: {"partition.assignment.strategy": f"org.apache.kafka.clients.consumer.{name}"} for name in assignors
        }
        for name, settings in (kinds | {"consumer": {"group.protocol": "consumer"}}).items():
            for order, (first, second) in enumerate([(java, EXERCISER), (EXERCISER, java)]):
                file, topic = properties(cluster, settings), f"{name}-{order}"
                create(cluster, topic)
                members = []
                with contextlib.ExitStack() as stack:

                    def records():
                        return [line for member in members for line in member.lines if line.startswith("record")]

                    for program in (first, second):
                        members.append(stack.enter_context(Program(*program, file, "member", topic)))
                        wait_while_running(
                            members, lambda: all(latest(member, "owns") == 6 // len(members) for member in members)
                        )
                        output(*EXERCISER, file, "write", topic)
                        wait_while_running(members, lambda: len(set(records())) == 100 * len(members))
                    assert len(records()) == 200 and members[1].wait_for("^record")


def test_kerberos(tmp_path):
    with kerberos.KDC(tmp_path / "realm") as kdc:
        settings = kerberos.broker_settings(kdc.add(kerberos.SERVICE), reserve_port())
        keytab = kdc.add("ann")
        variables = os.environ | {"KRB5CCNAME": str(kdc.kinit("ann", keytab))}
        with brokers.Martlet(tmp_path, settings, host="localhost") as broker:

            def write(login):
                command = [*EXERCISER, properties(broker, {"login": login}), "write", "t"]
                return subprocess.run(command, text=True, capture_output=True, env=variables)

            assert write(f"keytab ann {keytab}").returncode == 0
            assert write("ticket").returncode == 0
            assert "failed with authentication" in write(f"keytab bob {keytab}").stdout


def test_each_login(tmp_path):
    key, port = sasl.Key("ES256"), reserve_port()
    settings = (
        AUTHORIZER
        | trusting(key, tmp_path)
        | {
            "sasl.enabled.mechanisms": ",".join(sasl.MECHANISMS),
            "ssl.client.auth": "required",
            "martlet.registry.listeners": f"https://127.0.0.1:{port}",
        }
    )
    with Secured(tmp_path, settings, ["SSL", "SASL_SSL"]) as broker, sasl.token_endpoint(key) as endpoint:

        def outcome(settings, command="write"):
            file = properties(broker, settings | {"schema": SCHEMA, "schema.registry.url": f"https://127.0.0.1:{port}"})
            done = subprocess.run([*EXERCISER, file, command, "t"], text=True, capture_output=True)
            return "done" if done.returncode == 0 else re.search(r"failed with (\w+)", done.stdout)[1]

        authority, identity = broker.authority.chain_file, broker.authority.issue("CN=broker")
        broker.add_users("admin", "nobody", client=broker.client("SSL") | {"ssl.keystore.location": identity.file})
        mutual = {
            "bootstrap.servers": broker.address_of("SSL"),
            "tls": f"{authority} {identity.chain_file} {identity.write(identity.key_pem())}",
        }
        assert outcome(mutual) == "done"
        typed = {"bootstrap.servers": broker.address_of("SASL_SSL"), "tls": authority}
        tokens = [f"file {identity.write(key.token(sub='admin').encode())}", f"{endpoint} app right"]
        tokens.append(f"callback {key.token(sub='admin')}")
        for login in [f"{mechanism} admin {password_of('admin')}" for mechanism in sasl.MECHANISMS[:3]] + tokens:
            assert outcome(typed | {"login": login}, "write-avro") == "done", login
            assert outcome(typed | {"login": login + "x"}) == "authentication", login
        assert (
            outcome(
                broker.client()
                | {
                    "sasl.password": "",
                    "sasl.jaas.config": sasl.jaas("Scram", username="admin", password=password_of("admin")),
                }
            )
            == "done"
        )
        assert outcome(broker.client() | {"ssl.ca.location": ""}) == outcome(typed) == "authentication"
        assert outcome(broker.client() | {"basic.auth.user.info": "admin:wrong"}, "write-avro") == "authentication"
        assert outcome(broker.client() | {"schema.registry.ssl.ca.location": ""}, "write-avro") == "authentication"
        for command in ("write", "write-avro", "read", "member", "pipeline"):
            assert outcome(broker.client(user="nobody"), command) == "authorization", command


def test_cancelled_clients_leave_no_socket_or_thread(registry):
    file = properties(
        registry.broker,
        {
            "schema.registry.url": registry.url,
            "schema": SCHEMA,
            "bootstrap.servers": f"localhost:{registry.broker.port}",
        },
    )
    with Program(*EXERCISER, file, "cycles", "t", stdin=subprocess.PIPE) as program:
        program.wait_for("^done")
        process = Path(f"/proc/{program.process.pid}")
        # Swift's runtime has threads of its own, but far fewer than the hundred clients would leave.
        wait_while_running([program], lambda: len(list((process / "task").iterdir())) <= 8 + os.cpu_count())
        assert not any(each.is_socket() for each in (process / "fd").iterdir())
        # The standard streams, and what Swift's runtime has for timers. A client's thread closes its pipes as it ends.
        wait_while_running([program], lambda: len(list((process / "fd").iterdir())) <= 8)


def without_headers(folder):
    """The environment of a build that fails at each header whose package the first page does not name."""
    headers = ["curl/curl.h", "krb5.h", "krb5/krb5.h", "gssapi/gssapi.h", "gssapi/gssapi_ext.h", "gssapi/gssapi_krb5.h"]
    headers += ["expat.h", "google/protobuf/descriptor.h", "microhttpd.h", "re2/re2.h", "sqlite3.h", "yaml.h"]
    for header in headers:
        (folder / header).parent.mkdir(parents=True, exist_ok=True)
        (folder / header).write_text('#error "a client must not need this header"\n')
    return os.environ | {"CPATH": str(folder)}


def test_the_first_page_works_by_version(broker, tmp_path):
    page = (ROOT / "Sources/Client/MartletClient/MartletClient.docc/GettingStarted.md").read_text()
    manifest, program = re.findall(r"```swift\n(.*?)```", page, re.DOTALL)[:2]
    output("git", "clone", ROOT, tmp_path / "martlet")
    output("git", "-C", tmp_path / "martlet", "tag", "v99.0.0")
    (tmp_path / "shop/Sources/shop").mkdir(parents=True)
    (tmp_path / "shop/Sources/shop/main.swift").write_text(program.replace("localhost:9092", broker.address))
    (tmp_path / "shop/Package.swift").write_text(manifest)
    output("swift", "package", "show-dependencies", cwd=tmp_path / "shop")
    (tmp_path / "shop/Package.swift").write_text(
        re.sub(r"\.package\(.*\)", f'.package(url: "file://{tmp_path}/martlet", from: "99.0.0")', manifest)
    )
    printed = output("swift", "run", "-q", cwd=tmp_path / "shop", env=without_headers(tmp_path / "headers"))
    assert printed == "written to partition 0 at offset 0\n0 hello\n"
    assert (tmp_path / "shop/.build/checkouts/martlet").exists()
    built = {path.stem for path in (tmp_path / "shop/.build").glob("**/*.swiftmodule")}
    assert built & {"MartletClient", "MartletKafkaMessages", "MartletRuntime"} == {"MartletClient"}


def test_no_target_collides_with_one_of_another_package(tmp_path):
    """The other package has a target for each of Martlet's folders, such as COpenSSL and HTTPClient.

    SwiftPM 6.3.1 compares the targets of all products of a package, also of those that the program does not use.
    """
    folders = re.findall(
        r'(?:[lL]ibrary|testSupport|executable)\(\s*"(?:[\w/]*/)?(\w+)"', (ROOT / "Package.swift").read_text()
    )
    names = {name for name in folders if "martlet" not in name.lower()}
    assert {"COpenSSL", "HTTPClient", "Simulate"} <= names

    def plan_build(targets):
        for name in targets:
            (tmp_path / f"other/Sources/{name}").mkdir(parents=True, exist_ok=True)
            (tmp_path / f"other/Sources/{name}/Empty.swift").touch()
        declared = ", ".join(f'.target(name: "{name}")' for name in targets)
        header = "// swift-tools-version: 6.2\nimport PackageDescription\nlet package = "
        product = f'.library(name: "Other", targets: {json.dumps(sorted(targets))})'
        (tmp_path / "other/Package.swift").write_text(
            f'{header}Package(name: "other", products: [{product}], targets: [{declared}])'
        )
        (tmp_path / "shop/Sources/shop").mkdir(parents=True, exist_ok=True)
        (tmp_path / "shop/Sources/shop/main.swift").touch()
        packages = f'.package(name: "martlet", path: "{ROOT}"), .package(path: "../other")'
        products = '.product(name: "MartletClient", package: "martlet"), .product(name: "Other", package: "other")'
        (tmp_path / "shop/Package.swift").write_text(
            f'{header}Package(name: "shop", dependencies: [{packages}], '
            f'targets: [.executableTarget(name: "shop", dependencies: [{products}])])'
        )
        return subprocess.run(
            ["swift", "build", "--target", "HTTPClient"], cwd=tmp_path / "shop", text=True, capture_output=True
        )

    planned = plan_build(names)
    assert planned.returncode == 0, planned.stdout + planned.stderr
    assert "conflicting name: 'MartletBroker" in plan_build(names | {"MartletBroker"}).stderr
