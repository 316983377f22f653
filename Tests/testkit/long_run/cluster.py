"""Three brokers with TLS, logins, ACLs, a bucket, a mirror and short timers."""

import contextlib
import itertools

from testkit import clusters, object_stores, sasl
from testkit.backups import Backup
from testkit.certificates import Identity
from testkit.gray_failures import SickDisk
from testkit.reserved_ports import reserve_port
from testkit.secured import AUTHORIZER, BROKERS_LOG_IN, Secured, password_of
from testkit.selection import need
from testkit.waiting import wait_for_value

PATIENCE_SECONDS = 300
SUPER_USERS = ["admin", "broker"]
SECURITY = {
    **AUTHORIZER,
    **BROKERS_LOG_IN,
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "martlet.sasl.initial.credentials": sasl.initial_credentials(*SUPER_USERS, password_of=password_of),
}
SHORT_TIMERS = {
    **clusters.SHORT_DEMOTIONS,
    "group.consumer.heartbeat.interval.ms": 1_000,
    "group.consumer.min.heartbeat.interval.ms": 1_000,
    "group.initial.rebalance.delay.ms": 0,
    "group.share.heartbeat.interval.ms": 1_000,
    "group.share.min.heartbeat.interval.ms": 1_000,
    "leader.imbalance.check.interval.seconds": 5,
    "log.cleaner.backoff.ms": 5_000,
    "log.cleaner.delete.retention.ms": 120_000,
    "log.initial.task.delay.ms": 1_000,
    "log.retention.check.interval.ms": 5_000,
    "log.roll.ms": 20_000,
    "log.segment.delete.delay.ms": 1_000,
    "martlet.lag.history.interval.ms": 1_000,
    "martlet.scrubber.interval.ms": 15_000,
    "offsets.retention.check.interval.ms": 5_000,
    "offsets.retention.minutes": 1,
    "producer.id.expiration.check.interval.ms": 5_000,
    "producer.id.expiration.ms": 120_000,
    "replica.lag.time.max.ms": 10_000,
    "transaction.remove.expired.transaction.cleanup.interval.ms": 5_000,
    "transactional.id.expiration.ms": 120_000,
}
SETTINGS = {
    **Secured.base_settings,
    **SECURITY,
    **SHORT_TIMERS,
    "auto.create.topics.enable": "false",
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "log.cleaner.min.cleanable.ratio": 0.01,
    "martlet.wal.max.bytes": 8 << 20,
}
BUCKET_LOGIN = [f"AWS_ACCESS_KEY_ID={object_stores.ACCESS_KEY}", f"AWS_SECRET_ACCESS_KEY={object_stores.SECRET}"]


class SecuredCluster:
    """The broker `survivor` is never restarted. The others are the keys of `sick_disks`."""

    def __init__(self, directory):
        self.authority = Identity(directory)
        self.etcd = clusters.Etcd(directory)
        (directory / "s3").mkdir()
        self.s3 = object_stores.SeaweedFS(need("SEAWEEDFS"), directory / "s3")
        self.backup = Backup(
            f"s3://{object_stores.BUCKET}/long-run", self.s3.endpoint, interval_ms=10_000, restore_window_ms=60_000
        )
        self.brokers = [self._make_broker(directory, node) for node in (1, 2, 3)]
        self.survivor = self.brokers[0]
        self.sick_disks = {broker: SickDisk(broker) for broker in self.brokers[1:]}
        self.source = Secured(directory / "source", SECURITY | {"martlet.shards": 1}, ["SASL_SSL"], self.authority)
        self.source_logins = itertools.cycle(self.source.file(self.source.client(user=user)) for user in SUPER_USERS)

    def _make_broker(self, directory, node):
        own = {
            "node.id": node,
            "martlet.metadata.store": self.etcd.store,
            "martlet.http.listeners": f"127.0.0.1:{reserve_port()}",
        }
        settings = SETTINGS | self.backup.settings | own
        broker = Secured(directory / f"broker-{node}", settings, ["SASL_SSL"], self.authority)
        broker.prefix = ["env", *BUCKET_LOGIN]
        broker.ready_within = PATIENCE_SECONDS
        return broker

    def __enter__(self):
        with contextlib.ExitStack() as servers:
            for server in (self.etcd, self.s3, self.source, *self.brokers):
                servers.enter_context(server)
            self.heal()
            self.source.call("topic", "create", "mirrored")
            source = ["--from", self.source.address, "--from-config", next(self.source_logins)]
            self.call("mirror", "create", "mirrored", "--name", "source", *source)
            self.servers = servers.pop_all()
        return self

    def __exit__(self, *_):
        self.servers.close()

    @property
    def address(self):
        return ",".join(broker.address for broker in self.brokers)

    def client(self, user="admin"):
        """Settings in the names of librdkafka."""
        return self.survivor.client(user=user) | {"bootstrap.servers": self.address}

    def call(self, *arguments, stdin="", done_if=None):
        """Repeats a command until it succeeds.

        An attempt that fails may have had its effect. `done_if` is the error message by which the next one says so.
        """
        wait_for_value(
            lambda: self.survivor.run(*arguments, stdin=stdin),
            lambda done: done.returncode == 0 or (done_if and done_if in done.stderr),
            PATIENCE_SECONDS,
            interval=2,
        )

    def heal(self):
        assert all(broker.process.poll() is None for broker in self.brokers), "a broker has ended by itself"
        self.call("cluster", "brokers", "--wait", "--timeout", "60s")

    def ask_all(self, api, version, user="admin", **fields):
        """The responses of the brokers that can be reached. It raises `sasl.Refused` if one refuses the login."""
        responses = []
        for broker in self.brokers:
            with contextlib.suppress(OSError), contextlib.closing(sasl.Peer(broker)) as peer:
                peer.socket = self.authority.client().wrap_socket(peer.socket, server_hostname=broker.host)
                peer.scram(user, password_of(user), sasl.SHA512)
                responses.append(peer.call(api, version, **fields))
        return responses

    def change_login_of_mirror(self):
        """Causes a snapshot of the metadata, which erases the old password. No setting shortens their hourly timer."""
        self.call("mirror", "alter", "source", "--from-config", next(self.source_logins))
