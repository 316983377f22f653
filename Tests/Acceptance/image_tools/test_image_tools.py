"""What the image's tools promise beyond the transcripts: no lost line, exact commits, logins, and clear refusals."""

import os
import shlex
import signal
import subprocess

import pytest
from confluent_kafka import Producer

from testkit import mirrors
from testkit.cli import martlet
from testkit.clusters import Cluster
from testkit.groups import committed
from testkit.image_tools import link_tools
from testkit.pages import shell_blocks
from testkit.raw import Raw
from testkit.reserved_ports import reserve_port
from testkit.sasl import jaas
from testkit.secured import AUTHORIZER, Secured
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet


class ImageTools:
    def __init__(self, folder):
        self.folder = folder

    def command(self, line):
        name, *arguments = shlex.split(line)
        return [self.folder / name, *arguments]

    def run(self, line, status=0, input="", **options):
        done = subprocess.run(self.command(line), input=input, capture_output=True, text=True, timeout=60, **options)
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def start(self, line):
        return subprocess.Popen(self.command(line), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


@pytest.fixture
def tools(tmp_path):
    return ImageTools(link_tools(tmp_path))


@pytest.fixture
def broker(make_broker):
    broker = make_broker(settings={"group.initial.rebalance.delay.ms": 0}).start()
    martlet("topic", "create", "t", "--partitions", "1", broker=broker, status=0)
    return broker


def produce(broker, count, topic="t"):
    martlet("produce", topic, broker=broker, input="".join(f"{n}\n" for n in range(count)), status=0)


def consumer(broker, options):
    return f"kafka-console-consumer --bootstrap-server {broker.address} --from-beginning {options}"


def offset(broker):
    return committed(broker, "g", [("t", 0)]).get(("t", 0))


def test_the_commands_of_the_page(tools, broker):
    (script,) = shell_blocks("docs/start/KAFKA-TOOLS.md")
    environment = os.environ | {"PATH": f"{tools.folder}:{os.environ['PATH']}"}
    command = ["bash", "-ec", script.replace("localhost:9092", broker.address)]
    output = subprocess.check_output(command, env=environment, text=True, timeout=60)
    assert output.startswith(
        "Created topic greetings.\nhello\nCompleted updating config for topic greetings.\n\nGROUP "
    )


def test_the_producer_ends_at_a_line_that_the_broker_refuses(tools, broker):
    martlet("config", "set", "--topic", "t", "max.message.bytes=1000", broker=broker, status=0)
    producer = f"kafka-console-producer --broker-list INTERNAL://{broker.address} --topic t --batch-size 0"
    done = tools.run(producer, input=f"first\n{'x' * 2000}\nthird\n", status=1)
    assert "line 2 is the first that was not written" in done.stderr
    assert martlet("consume", "t", "--until-end", broker=broker).stdout == "first\n"


@pytest.mark.parametrize("count", [3, 3000])
def test_the_last_lines_are_sent_without_acknowledgements_too(tools, broker, count):
    lines = "".join(f"{number}\n" for number in range(count))
    tools.run(
        f"kafka-console-producer --bootstrap-server {broker.address} --topic t --request-required-acks 0", input=lines
    )
    martlet("produce", "t", "--acks", "0", broker=broker, input=lines, status=0)
    wait_until(lambda: martlet("consume", "t", "--until-end", broker=broker).stdout == 2 * lines)


def test_without_a_broker(tools):
    server = f"--bootstrap-server 127.0.0.1:{reserve_port()}"
    tools.run(f"kafka-console-producer {server} --topic t --max-block-ms 500", input="lost\n", status=1)
    tools.run(f"kafka-consumer-groups {server} --list --timeout 500", status=1)
    done = tools.run(f"kafka-console-consumer {server} --topic t --group g --timeout-ms 2000", status=1)
    assert done.stderr.endswith("because no broker has responded.\nProcessed a total of 0 messages\n")


@pytest.mark.parametrize(("number", "status"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_a_signal_commits_what_was_printed(tools, broker, number, status):
    # These are more than one fetch and a pipe hold, so the signal comes while records are left.
    producer = Producer({"bootstrap.servers": broker.address})
    for _ in range(4000):
        producer.produce("t", b"x" * 1000)
    assert producer.flush(60) == 0
    with tools.start(consumer(broker, "--topic t --group g --consumer-property auto.commit.interval.ms=600000")) as run:
        assert run.stdout.readline().startswith("x")
        run.send_signal(number)
        printed = 1 + len(run.stdout.readlines())
        assert run.stderr.read().endswith(f"Processed a total of {printed} messages\n")
    assert run.returncode == status
    assert offset(broker) == printed < 4000


@pytest.mark.parametrize("start", ["--from-beginning", "--command-property auto.offset.reset=by_duration:PT1H"])
def test_a_group_goes_on_in_the_partitions_of_which_it_has_printed_nothing(tools, broker, start):
    martlet("topic", "create", "wide", "--partitions", "3", broker=broker, status=0)
    for partition in range(3):
        martlet("produce", "wide", "--partition", str(partition), broker=broker, input=f"{partition}\n", status=0)
    consume = f"kafka-console-consumer --bootstrap-server {broker.address} --topic wide --group g"
    first = tools.run(f"{consume} {start} --max-messages 1")
    rest = tools.run(f"{consume} --max-messages 2")
    assert sorted((first.stdout + rest.stdout).split()) == ["0", "1", "2"]


def test_the_offsets_of_one_group_are_not_given_to_all(tools, broker, tmp_path):
    produce(broker, 3)
    tools.run(consumer(broker, "--topic t --group g --max-messages 1"))
    (tmp_path / "offsets.csv").write_text("t,0,3\n")
    reset = f"--reset-offsets --all-groups --from-file {tmp_path}/offsets.csv --execute"
    done = tools.run(f"kafka-consumer-groups --bootstrap-server {broker.address} {reset}", status=1)
    assert "a line is group,topic,partition,offset" in done.stderr
    assert offset(broker) == 1


def test_a_closed_pipe_commits_nothing_that_was_not_printed(tools, broker):
    produce(broker, 3)
    with tools.start(consumer(broker, "--topic t --group g")) as run:
        assert [run.stdout.readline() for _ in range(3)] == ["0\n", "1\n", "2\n"]
        run.stdout.close()
        produce(broker, 3)
        assert "Unable to write to standard out" in run.stderr.read()
    assert run.returncode == 0
    assert offset(broker) == 3


def test_a_record_that_cannot_be_printed_is_not_committed_unless_it_is_skipped(tools, broker):
    martlet("produce", "t", "--binary", broker=broker, input="\0\1\nodd\n\0\2\n", status=0)
    shorts = "--topic t --group g --value-deserializer org.apache.kafka.common.serialization.ShortDeserializer"
    assert tools.run(consumer(broker, shorts), status=1).stdout == "1\n"
    assert offset(broker) == 1
    assert tools.run(consumer(broker, f"{shorts} --skip-message-on-error --max-messages 2")).stdout == "2\n"
    assert offset(broker) == 3


def test_a_timeout_commits_what_was_printed(tools, broker):
    produce(broker, 3)
    done = tools.run(consumer(broker, "--topic t --group g --timeout-ms 2000"))
    assert "TimeoutException" in done.stderr
    assert (offset(broker) or 0) == len(done.stdout.splitlines())


def test_a_pattern_finds_a_later_topic_and_leaves_no_offsets_without_a_group(tools, broker):
    produce(broker, 1)
    with tools.start(consumer(broker, "--whitelist 't|later' --max-messages 3")) as run:
        assert run.stdout.readline() == "0\n"
        produce(broker, 2, topic="later")
        assert run.stdout.read() == "0\n1\n"
    described = tools.run(f"kafka-consumer-groups --bootstrap-server {broker.address} --describe --all-groups")
    assert described.stdout == ""


def test_an_init_script_makes_a_user_who_logs_in_with_a_jaas_file(tools, tmp_path):
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    settings |= {"super.users": "User:ANONYMOUS", "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512"}
    with Secured(tmp_path / "broker", settings) as broker:
        admin = f"--bootstrap-server {broker.address_of('PLAINTEXT')}"
        address = broker.address_of("SASL_PLAINTEXT")
        login = broker.file({"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512"})
        (tmp_path / "jaas").write_text(f"KafkaClient {{ {jaas('Scram', username='ann', password='a,b=c')} }};")
        ann = os.environ | {"KAFKA_OPTS": f"-Xmx1g -Djava.security.auth.login.config={tmp_path / 'jaas'}"}

        tools.run(f"cub kafka-ready -b {address} -c {login} 1 1", env=ann, status=1)
        as_ann = f"--bootstrap-server {address} --command-config {login}"
        describe = f"kafka-topics {as_ann} --describe"
        assert tools.run(describe, env=ann, status=1).stdout.count("Error while executing topic command") == 1
        passwords = "SCRAM-SHA-256=[password=a,b=c],SCRAM-SHA-512=[password=a,b=c]"
        tools.run(f"kafka-configs {admin} --alter --user ann --add-config {passwords}")
        tools.run(f"cub kafka-ready -b {address} -c {login} -s SASL_PLAINTEXT 1 30", env=ann)

        producer = f"kafka-console-producer --bootstrap-server {address} --producer.config {login} --topic t"
        tools.run(f"kafka-acls {admin} --add --allow-principal User:ann --producer --topic t")
        tools.run(producer, input="allowed\n", env=ann)
        assert "authorization failed" in tools.run(describe, env=ann, status=1).stdout.lower()
        # Neither description needs a permission on the cluster.
        tools.run(
            f"kafka-acls {admin} --add --allow-principal User:ann --operation DescribeConfigs --topic t --group g"
        )
        assert "Partition: 0" in tools.run(describe, env=ann).stdout
        assert "Dynamic configs" in tools.run(f"kafka-configs {as_ann} --describe --group g", env=ann).stdout
        removal = f"kafka-acls {admin} --remove --topic t"
        assert "Are you sure" in tools.run(removal, input="n\n").stdout
        tools.run(removal, status=1)
        tools.run(producer, input="still allowed\n", env=ann)
        tools.run(removal, input="y\n")
        tools.run(producer, input="denied\n", env=ann, status=1)
        reader = f"kafka-console-consumer --bootstrap-server {address} --consumer.config {login} --topic t"
        assert "AuthorizationException" in tools.run(reader, env=ann, status=1).stderr


def test_cub_waits_for_enough_brokers(tools, make_broker):
    broker = make_broker().start()
    broker.stop()
    with tools.start(f"cub kafka-ready -b {broker.address} 1 60") as waiting:
        broker.start()
    assert waiting.returncode == 0
    assert "Expected 2 brokers but found only" in tools.run(f"cub kafka-ready 2 1 -b {broker.address}", status=1).stderr
    (broker.directory / "client").write_text(f"bootstrap.servers={broker.address}\n")
    tools.run(f"cub kafka-ready 1 30 -c {broker.directory}/client")


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("kafka-console-producer --topic t --line-reader x.Reader", "--line-reader is not supported"),
        ("kafka-console-producer --topic t --producer-property transactional.id=x", "transactional.id is not"),
        ("kafka-console-producer --topic t --property headers.separator=|", "must not match the empty text"),
        ("kafka-console-producer --topic t --producer-property partitioner.ignore.keys=true", "is not supported"),
        ("kafka-console-producer --topic t --producer.config /missing", "/missing cannot be read"),
        ("kafka-console-consumer --topic t --formatter x.Formatter", "x.Formatter is not supported"),
        ("kafka-console-consumer --topic a --topic b", "multiple arguments"),
        ("kafka-console-consumer --topic t --new-consumer", "not a recognized option"),
        ("kafka-configs --describe --topic t --zookeeper z:2181", "Use --bootstrap-server"),
        ("kafka-configs --alter --user ann --add-config SCRAM-SHA-512=[password=secret", "Invalid entity config"),
        ("kafka-configs --alter --user ann --add-config SCRAM-SHA-521=[password=secret]", "SCRAM-SHA-521"),
        ("kafka-acls --list --authorizer-properties zookeeper.connect=z:2181", "Use --bootstrap-server"),
        ("kafka-consumer-groups --delete --group g --dry-run", "can't be used with option --delete"),
        ("kafka-consumer-groups --reset-offsets --group g --topic t --to-latest --execute=false", "takes no argument"),
        ("kafka-consumer-groups --reset-offsets --group g --topic t --by-duration P1DT", "Cannot parse"),
        ("kafka-topics --delete", "needs option --topic"),
        ("kafka-topics --delete --topic .* --exclude-internal", "can't be used with option --delete"),
        ("kafka-topics --delete --topic .* --unavailable-partitions", "needs option --describe"),
        ("kafka-topics --delete --topic .* --topic-id AAAAAAAAAAAAAAAAAAAAAg", "can't be used with option --delete"),
    ],
)
def test_what_is_not_served_is_refused_before_any_connection(tools, line, reason):
    done = tools.run(f"{line} --bootstrap-server nowhere:1", status=1)
    assert reason in done.stderr and "secret" not in done.stderr
    assert "--help" in tools.run(f"{line.split()[0]} --help").stdout


def test_cub_refuses_its_other_actions(tools):
    assert "only the action kafka-ready" in tools.run("cub sr-ready registry 8081 10", status=2).stderr


def test_a_property_without_effect_is_named(tools, broker):
    producer = f"kafka-console-producer --bootstrap-server {broker.address} --topic t"
    assert "no effect in Martlet's image: retries" in tools.run(f"{producer} --message-send-max-retries 3").stderr
    assert "parse.key is neither true nor false" in tools.run(f"{producer} --property parse.key=yes").stderr


def test_an_unreachable_cluster_does_not_look_fully_replicated(tools, tmp_path):
    (tmp_path / "impatient").write_text("default.api.timeout.ms=500\n")
    server = f"--bootstrap-server 127.0.0.1:{reserve_port()} --command-config {tmp_path}/impatient"
    done = tools.run(f"kafka-topics {server} --describe --under-replicated-partitions", status=1)
    assert done.stdout.startswith("Error while executing topic command : ")


def test_a_reset_to_a_time_is_exported(tools, broker):
    """Kafka's tool differs: see findings/kafka-consumer-groups-drops-the-minutes-of-a-zone.sh."""
    martlet("config", "set", "--topic", "t", "retention.ms=-1", broker=broker, status=0)
    martlet("produce", "t", "--timestamp", "2020-01-01T04:00:00Z", broker=broker, input="tea\n", status=0)
    reset = f"kafka-consumer-groups --bootstrap-server {broker.address} --reset-offsets --group g --topic t --export"
    assert tools.run(f"{reset} --to-datetime 2020-01-01T09:30:00.000+0530").stdout == "t,0,0\n\n"
    assert tools.run(f"{reset} --to-datetime 2020-01-01T09:30:00.001+0530").stdout == "t,0,1\n\n"


def test_the_consumer_uses_the_assignor_that_it_is_given(tools, broker):
    produce(broker, 1)
    strategy = "partition.assignment.strategy=x.Unknown,org.apache.kafka.clients.consumer.RoundRobinAssignor"
    with tools.start(consumer(broker, f"--topic t --group g --command-property {strategy}")) as run:
        run.stdout.readline()
        state = tools.run(f"kafka-consumer-groups --bootstrap-server {broker.address} --describe --group g --state")
        run.terminate()
    assert "roundrobin" in state.stdout


def create_unreplicated_topic(broker, name, leaders):
    """`leaders` has the id of each partition's only broker."""
    assignments = [{"partitionIndex": index, "brokerIds": [leader]} for index, leader in enumerate(leaders)]
    topic = {"name": name, "numPartitions": -1, "replicationFactor": -1, "assignments": assignments}
    Raw(broker).call("CreateTopics", 5, topics=[topic], timeoutMs=30_000)


@pytest.mark.nightly
def test_a_partition_without_a_leader_holds_up_no_other(tools, tmp_path):
    settings = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.replication.factor": 3}
    with Cluster(tmp_path / "cluster", settings) as cluster:
        running, _, stopped = cluster.brokers
        create_unreplicated_topic(running, "t", leaders=[1, 3])
        martlet("produce", "t", "--partition", "0", broker=running, input="tea\n", status=0)
        # The client's own limit for a lookup is 60 seconds.
        consume = f"kafka-console-consumer --bootstrap-server {running.address} --topic t --from-beginning"
        consume += " --max-messages 1 --timeout-ms 40000"
        assert tools.run(f"{consume} --group before").stdout == "tea\n"
        stopped.stop()
        assert tools.run(consume).stdout == "tea\n"
        assert tools.run(f"{consume} --group after").stdout == "tea\n"
        # Neither the silence of that partition nor a lag without it is an answer.
        server = f"--bootstrap-server {running.address}"
        silent = tools.run(f"kafka-console-consumer {server} --topic t --partition 1 --timeout-ms 10000", status=1)
        assert "t-1 has no leader" in silent.stderr
        tools.run(f"kafka-consumer-groups {server} --describe --group before --timeout 3000", status=1)


@pytest.mark.nightly
def test_a_reset_that_a_missing_broker_prevents_is_a_failure(tools, tmp_path):
    with Cluster(tmp_path / "cluster", {"offsets.topic.replication.factor": 3}) as cluster:
        running, _, stopped = cluster.brokers
        create_unreplicated_topic(running, "t", leaders=[3])
        reset = f"kafka-consumer-groups --bootstrap-server {running.address} --group g --topic t"
        reset += " --reset-offsets --to-earliest --execute"
        tools.run(reset)
        stopped.stop()
        assert "the leader of t-0 is not known" in tools.run(f"{reset} --timeout 3000", status=1).stderr


@pytest.mark.nightly
def test_a_denial_that_is_added_again_outlives_the_mirror_that_brought_it(tools, make_broker):
    settings = mirrors.SETTINGS | AUTHORIZER | {"super.users": "User:ANONYMOUS"}
    source = make_broker("source", settings=settings).start()
    target = make_broker("target", settings=settings).start()

    def acls(broker, options):
        return tools.run(f"kafka-acls --bootstrap-server {broker.address} --topic t {options}").stdout

    acls(source, "--add --operation Read --deny-principal User:eve --deny-principal User:witness")
    mirrors.create(source, target, "*", "--acls", "all")
    wait_until(lambda: "User:witness" in acls(target, "--list"), seconds=120)
    acls(target, "--add --operation Read --deny-principal User:eve")
    acls(source, "--remove --force")
    wait_until(lambda: "User:witness" not in acls(target, "--list"), seconds=120)
    assert "User:eve" in acls(target, "--list")
