"""Tenants come and go. Each has a user, permissions, a quota, a topic and a queue, whose names are never used again."""

import itertools
from dataclasses import dataclass

from testkit import sasl
from testkit.long_run.cluster import PATIENCE_SECONDS
from testkit.secured import password_of
from testkit.waiting import wait_until


@dataclass
class Tenant:
    # Of the user, the topic, the consumer group, the client id and the transactional id.
    name: str
    # Of the topic of jobs and its share group.
    queue: str
    group_protocol: str
    # In the names of librdkafka.
    settings: dict


class Tenants:
    """The tenants that use one of the classes of `tenant_clients`."""

    def __init__(self, cluster, clients):
        self.cluster = cluster
        self.clients = clients
        self.numbers = itertools.count()
        self.protocols = itertools.cycle(clients.group_protocols)
        self.present = []
        self.served = 0
        self.records = 0

    def serve_one(self):
        """A tenant stays until the next one comes, so the number of topics does not depend on the machine's speed."""
        if self.present:
            self._delete(self.present.pop())
        name = f"tenant-{self.clients.name}-{next(self.numbers):05}"
        tenant = Tenant(name, f"{name}-jobs", next(self.protocols), self.cluster.client(name) | {"client.id": name})
        self._create(tenant)
        self.present.append(tenant)
        wait_until(lambda: self._is_known(tenant), PATIENCE_SECONDS, what=f"all brokers know {name}", interval=1)
        self.records += self.clients.run(tenant)
        self.served += 1
        return f"{name} has all its records"

    def summary(self):
        return f"{self.served} tenants with {self.clients.name} clients wrote and read {self.records:,} records."

    def _create(self, tenant):
        call = self.cluster.call
        call("user", "create", tenant.name, stdin=password_of(tenant.name) + "\n")
        call("quota", "set", "--user", tenant.name, "producer_byte_rate=1MiB")
        call("topic", "create", tenant.name, "--partitions", "3", "--if-not-exists")
        call("queue", "create", tenant.queue)
        call("acl", "grant", *permission(tenant))

    def _is_known(self, tenant):
        """Whether each running broker has the permission, which was created last. Clients give up when refused."""
        try:
            responses = self.cluster.ask_all("Metadata", 4, user=tenant.name, topics=[{"name": tenant.name}])
        except sasl.Refused:
            return False
        return all(response["topics"][0]["errorCode"] == 0 for response in responses)

    def _delete(self, tenant):
        """The consumer group and the transactional id are left to expire."""
        call = self.cluster.call
        call("queue", "delete", tenant.queue, "--yes", done_if="is no queue")
        call("topic", "delete", tenant.name, "--yes", "--if-exists")
        call("quota", "unset", "--user", tenant.name, "producer_byte_rate", done_if="there is no quota")
        call("acl", "revoke", *permission(tenant), done_if="there is no rule")
        call("user", "delete", tenant.name, "--yes", done_if="there is no user")


def permission(tenant):
    prefix = f"{tenant.name}*"
    return [tenant.name, "all", prefix, "--group", prefix, "--transactional-id", prefix]
