"""What a tenant does with each client library. `run` checks every record, and returns their number."""

import contextlib
import json
import subprocess

from confluent_kafka import AcknowledgeType, Consumer, Producer, ShareConsumer

from testkit import sasl
from testkit.long_run.cluster import PATIENCE_SECONDS
from testkit.paths import CLIENT_BUILD
from testkit.programs import Program, wait_while_running
from testkit.secured import password_of
from testkit.selection import need
from testkit.tools import Tools
from testkit.waiting import wait_until

# ClientExerciser always writes so many.
RECORDS = 100


def count_checked(records, jobs):
    """Both have the value at each offset that was read. After a fault, an offset may have been delivered again."""
    assert sorted(records) == list(range(RECORDS)), f"the records are {records}"
    assert sorted(jobs) == list(range(RECORDS)), f"the jobs are {jobs}"
    return 2 * RECORDS


class LibrdkafkaClients:
    """A transaction writes to the topic and the queue. A member of a group and a worker read them."""

    name = "librdkafka"
    group_protocols = ["classic", "consumer"]

    def run(self, tenant):
        settings = tenant.settings | {"log_level": 0}
        self._write(tenant, settings)
        return count_checked(self._read(tenant, settings), self._work(tenant, settings))

    def _write(self, tenant, settings):
        producer = Producer(settings | {"transactional.id": tenant.name})
        producer.init_transactions(PATIENCE_SECONDS)
        producer.begin_transaction()
        for number in range(RECORDS):
            for topic in (tenant.name, tenant.queue):
                producer.produce(topic, key=str(number), value=str(number))
        producer.commit_transaction(PATIENCE_SECONDS)

    def _read(self, tenant, settings):
        group = {"group.id": tenant.name, "group.protocol": tenant.group_protocol, "auto.offset.reset": "earliest"}
        records = {}
        with contextlib.closing(Consumer(settings | group)) as consumer:

            def has_all():
                for message in consumer.consume(RECORDS, 1):
                    if not message.error():
                        records[message.partition(), message.offset()] = int(message.value())
                return len(set(records.values())) >= RECORDS

            consumer.subscribe([tenant.name])
            wait_until(has_all, PATIENCE_SECONDS, what=lambda: f"{tenant.name} has read only {records}")
        return list(records.values())

    def _work(self, tenant, settings):
        group = {"group.id": tenant.queue, "share.acknowledgement.mode": "explicit"}
        jobs = {}
        with contextlib.closing(ShareConsumer(settings | group)) as worker:

            def has_all():
                for message in worker.poll(1):
                    if not message.error():
                        job = int(message.value())
                        jobs[message.offset()] = job
                        worker.acknowledge(message, AcknowledgeType.ACCEPT if job else AcknowledgeType.REJECT)
                return len(set(jobs.values())) >= RECORDS

            worker.subscribe([tenant.queue])
            wait_until(has_all, PATIENCE_SECONDS, what=lambda: f"{tenant.name} has got only {jobs}")
        return list(jobs.values())


class JavaClients:
    """The same with Tenants.java. One Java machine serves all tenants."""

    name = "Java"
    # Java's consumer can stall with the other protocol, also with Apache Kafka.
    group_protocols = ["classic"]

    def __init__(self, cluster, classes):
        self.cluster = cluster
        self.tools = Tools(need("KAFKA_HOME"), cluster.survivor)
        self.program = self.tools.start_class(classes, "Tenants", RECORDS, PATIENCE_SECONDS, stdin=subprocess.PIPE)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.program.__exit__()

    def run(self, tenant):
        settings = tenant.settings | {
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.cluster.authority.chain_file,
            "sasl.jaas.config": sasl.jaas("Scram", username=tenant.name, password=password_of(tenant.name)),
        }
        file = self.tools.properties("tenant", settings)
        print(tenant.name, tenant.queue, tenant.group_protocol, file, file=self.program.process.stdin, flush=True)
        line = self.program.wait_for(f"^{tenant.name} ", 3 * PATIENCE_SECONDS)
        _, outcome, details = line.split(" ", 2)
        assert outcome == "read", "\n".join(self.program.lines[-60:])
        return count_checked(*json.loads(details))


class SwiftClients:
    """An idempotent producer writes to the topic. A member of a group reads it, and is killed without leaving."""

    name = "Swift"
    group_protocols = ["classic", "consumer"]

    def __init__(self, cluster):
        self.cluster = cluster

    def run(self, tenant):
        file = self.cluster.survivor.file(tenant.settings | {"group.protocol": tenant.group_protocol})
        exerciser = [CLIENT_BUILD / "ClientExerciser", file]

        def call(command):
            arguments = [*exerciser, command, tenant.name]
            done = subprocess.run(arguments, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            assert done.returncode == 0, done.stdout + done.stderr
            return done.stdout.splitlines()

        call("write")
        with Program(*exerciser, "member", tenant.name) as member:
            wait_while_running([member], lambda: len({line for line in member.lines if "record" in line}) >= RECORDS)
        keys = [int(line.split()[0]) for line in call("read")]
        assert len(keys) == len(set(keys)) == RECORDS, f"the keys are {keys}"
        return RECORDS
