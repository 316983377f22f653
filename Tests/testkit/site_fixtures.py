"""Whole sites that earlier versions have left, kept in Tests/Fixtures/sites: later versions open them.

A site is one broker, or three with their etcd, and a directory as their bucket. To keep the formats of another version:
`MARTLET_BINARY=… PYTHONPATH=Tests .venv/bin/python -m testkit.site_fixtures COMMIT`.
"""

import itertools
import json
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

from testkit import backups, brokers, clusters, fixtures, queues, registries
from testkit.cli import call, martlet
from testkit.clients import create_topic
from testkit.waiting import wait_until

FOLDER = fixtures.FOLDER / "sites"
# etcd opens only the data of its own version and the one before, and `make test` uses Debian's.
DEBIAN_ETCD = "/usr/bin/etcd"
SETTINGS = (
    queues.SETTINGS
    | registries.SETTINGS
    | backups.QUICK_CLEANING
    | {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "log.cleaner.enable": "false",
        "log.retention.ms": -1,
    }
)
TIERED = backups.numbers(0, 20)
# Their topic has no retention of its own, and their timestamps are older than the built-in retention.
KEPT = backups.numbers(0, 5)
COMMITTED_OFFSET = 17
ACCEPTED_JOBS, DEAD_JOB, WAITING_JOBS = [0, 1, 2], 3, [4, 5]
SCHEMA = registries.avro("View", page="string")


class Site:
    """Its processes are not started yet."""

    def __init__(self, directory: Path, is_cluster: bool) -> None:
        self.directory = directory
        self.backup = backups.Backup.in_directory(directory / "bucket", interval_ms=3_600_000)
        settings = SETTINGS | self.backup.settings
        if is_cluster:
            self.servers = clusters.Cluster(directory, settings)
            self.servers.etcd.command[0] = DEBIAN_ETCD
            self.brokers = self.servers.brokers
        else:
            self.servers = brokers.Martlet(directory / "broker-1", settings)
            self.brokers = [self.servers]

    @classmethod
    def unpack(cls, name: str, directory: Path) -> "Site":
        site = cls(directory, is_cluster="-cluster-" in name)
        shutil.unpack_archive(FOLDER / f"{name}.tar.xz", directory)
        return site

    def pack(self, name: str) -> None:
        folders = [self.backup.folder, self.directory / "etcd", *(broker.data for broker in self.brokers)]
        with tarfile.open(FOLDER / f"{name}.tar.xz", "w:xz") as archive:
            for path in [self.directory / fixtures.MANIFEST, *filter(Path.exists, folders)]:
                archive.add(path, path.relative_to(self.directory))

    def records(self) -> dict[str, list]:
        """What `fixtures.read` gave before the site was packed."""
        return json.loads((self.directory / fixtures.MANIFEST).read_text())


def write_transactions(site: Site) -> None:
    create_topic(site.servers, "payments", replicas=len(site.brokers))
    client = backups.producer(site.servers, **{"transactional.id": "writer"})
    client.init_transactions(60)
    for value, end in [("aborted", client.abort_transaction), ("committed", client.commit_transaction)]:
        client.begin_transaction()
        client.produce("payments", value)
        assert client.flush(60) == 0
        end(60)


def write_old_records(site: Site) -> None:
    create_topic(site.servers, "kept", replicas=len(site.brokers))
    client = backups.producer(site.servers)
    for value in KEPT:
        client.produce("kept", value, timestamp=fixtures.START)
    assert client.flush(60) == 0


def write_tiered_topic(site: Site) -> None:
    create_topic(site.servers, "tiered", replicas=len(site.brokers), **backups.TIERED)
    backups.produce(site.servers, "tiered", TIERED)

    def has_left_the_disk() -> bool:
        backups.checkpoint(site.servers)
        (row,) = json.loads(call(site.servers, "topic", "describe", "tiered", "--json"))["partitions"]
        return row["localStartOffset"] == len(TIERED)

    wait_until(has_left_the_disk, interval=0.5)


def write_queue(site: Site) -> None:
    queue = queues.Queue(site.servers, replicas=len(site.brokers))
    queue.add([*ACCEPTED_JOBS, DEAD_JOB])
    worker = queues.consumer(site.servers.address)
    queues.work(worker, len(ACCEPTED_JOBS) + 1, lambda job: queues.REJECT if job == DEAD_JOB else queues.ACCEPT)
    worker.close()
    queue.await_end()
    queue.add(WAITING_JOBS)


def write_accounts(site: Site) -> None:
    martlet("user", "create", "alice", broker=site.servers, input="a long password\n", status=0)
    call(site.servers, "acl", "grant", "alice", "reader", "payments")


def record(name: str, is_cluster: bool, is_killed: bool) -> None:
    with tempfile.TemporaryDirectory() as place:
        site = Site(Path(place), is_cluster)
        with site.servers as servers:
            admin = fixtures.create(servers.address, replicas=len(site.brokers))
            fixtures.fill(servers.address, 0)
            call(servers, "topic", "trim", "shortened", "--before-offset", "12", "--yes")
            admin.delete_topics(["deleted"])["deleted"].result(30)
            write_transactions(site)
            write_old_records(site)
            write_queue(site)
            write_accounts(site)
            backups.commit(servers, "reader", "codec-none", COMMITTED_OFFSET)
            registries.Registry(site.brokers[0]).register("views-value", SCHEMA)
            write_tiered_topic(site)
            # The bucket lacks these records, and after a kill some of them are only in the write-ahead log.
            fixtures.fill(servers.address, fixtures.PER_BATCH * fixtures.BATCHES)
            (site.directory / fixtures.MANIFEST).write_text(json.dumps(fixtures.read(servers.address)))
            for broker in site.brokers:
                if is_killed:
                    broker.process.kill()
                else:
                    assert broker.stop() == 0
        site.pack(name)


def main(commit: str) -> None:
    FOLDER.mkdir(exist_ok=True)
    for kind, end in itertools.product(["single", "cluster"], ["stopped", "killed"]):
        record(f"{commit}-{kind}-{end}", is_cluster=kind == "cluster", is_killed=end == "killed")


if __name__ == "__main__":
    main(sys.argv[1])
