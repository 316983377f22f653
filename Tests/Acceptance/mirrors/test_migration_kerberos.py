"""The move of docs/start/MIGRATION.md from an Apache Kafka with Kerberos and ACLs, whose clients change nothing."""

import os

import pytest

from testkit import brokers, kerberos, pages
from testkit.cli import martlet
from testkit.kerberos import KDC, REALM, SERVICE, client_file, keytab_entry
from testkit.paths import BINARY
from testkit.reserved_ports import reserve_port
from testkit.selection import need
from testkit.tools import Tools
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
HEADING = "## From a Kafka with Kerberos"
# What the page says to take over from Kafka's file. ANONYMOUS is Kafka's controller.
TAKEN_OVER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:kafka;User:admin;User:ANONYMOUS",
    "sasl.kerberos.principal.to.local.rules": f"RULE:[2:$1@$0](shop@{REALM})s/@.*/-service/,DEFAULT",
    "group.initial.rebalance.delay.ms": 0,
}


class Applications:
    """A producer in kcat, a consumer group in Java, and a user without permissions. Their settings never change."""

    def __init__(self, kdc, kafka, directory):
        self.address = kafka.address
        self.tools = Tools(need("KAFKA_HOME"), kafka)
        self.shop = kdc.kinit("shop/web", kdc.add("shop/web"))
        self.stranger = kdc.kinit("stranger", kdc.add("stranger"))
        self.billing = client_file(directory / "billing.properties", keytab_entry("billing", kdc.add("billing")))

    def produce(self, *values, cache=None):
        text = "".join(f"{value}\n" for value in values)
        return kerberos.kcat(self.address, cache or self.shop, "-P", "-t", "orders", input=text)

    def consume(self, count):
        options = ["--topic", "orders", "--group", "billing", "--from-beginning", "--command-config", self.billing]
        output = self.tools.call("kafka-console-consumer", *options, "--max-messages", count, timeout=240)
        return [line for line in output.splitlines() if line.startswith("order-")]

    def stranger_is_refused(self):
        return "authorization failed" in self.produce("forged", cache=self.stranger).stderr


def test_unchanged_clients_go_on_at_martlet(tmp_path):
    need("KAFKA_HOME")
    with KDC(tmp_path / "realm") as kdc:
        kafka_keytab = kdc.add(SERVICE)
        kafka = kerberos.kerberize_kafka(brokers.Kafka(tmp_path / "kafka", TAKEN_OVER), kafka_keytab)
        admin = client_file(tmp_path / "admin.properties", keytab_entry("admin", kdc.add("admin")))
        applications = Applications(kdc, kafka, tmp_path)

        # Until the switch Martlet is another host, with a principal of its own.
        target = brokers.Martlet(tmp_path / "martlet", TAKEN_OVER)
        target.port = reserve_port()
        principal = f"kafka/{target.host}@{REALM}"
        target.settings |= kerberos.broker_settings(kdc.add(principal), target.port, principal, target.host)

        def at_kafka(*arguments):
            martlet(*arguments, "--command-config", admin, broker=kafka, status=0)

        def follow(block):
            variables = {
                "KAFKA": kafka.address,
                "MARTLET": target.address,
                "PATH": f"{BINARY.parent}:{os.environ['PATH']}",
            }
            return pages.run_script(block, cwd=tmp_path, env=os.environ | variables).stdout

        import_block, switch_block = pages.shell_blocks("docs/start/MIGRATION.md", HEADING)
        with kafka, target:
            at_kafka("topic", "create", "orders", "--partitions", "1")
            at_kafka("acl", "grant", "shop-service", "writer", "orders")
            at_kafka("acl", "grant", "billing", "reader", "orders", "--group", "billing")
            wait_until(lambda: applications.produce("order-1", "order-2", "order-3").returncode == 0)
            assert applications.consume(2) == ["order-1", "order-2"]
            assert applications.stranger_is_refused()

            assert "login.gssapi" not in follow(import_block)
            assert applications.produce("order-4").returncode == 0
            assert "no difference" in follow(switch_block)
            target.stop()

        target.settings |= kerberos.broker_settings(kafka_keytab, kafka.port)
        # The clients still have their tickets for Kafka, so not even the KDC takes part in the producer's move.
        with target:
            with kdc.paused():
                assert applications.produce("order-5").returncode == 0
            assert applications.consume(3) == ["order-3", "order-4", "order-5"]
            assert applications.stranger_is_refused()
