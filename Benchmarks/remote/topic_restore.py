"""What it costs to get one deleted topic back from a large backup.

One side is `martlet remote restore --topic`. The other restores everything to a spare broker, and mirrors the topic
from there. Its time ends with the promotion, without the removal of that broker and its store.

The cluster is one broker, and the bucket is a directory. The disk needs four times --megabytes.
"""

import contextlib
import json
import time

from benchkit.figures import compare, show
from benchkit.servers import create_topics, new_folder
from remote.buckets import ONE_HOUR_MS, metric_values, new_broker
from testkit import backups, brokers
from testkit.cli import call
from testkit.reserved_ports import reserve_port

RECORD_BYTES = 1_000
PARTITIONS = 4


def fill(broker, topic, megabytes):
    """Returns the number of records."""
    count = megabytes * 1_000_000 // RECORD_BYTES
    create_topics(broker, topic, partitions=PARTITIONS)
    load = ["--size", str(RECORD_BYTES), "--records", str(count), "--warm-up", "0"]
    call(broker, "bench", "produce", "--topic", topic, *load)
    return count


class DeletedTopic:
    def __init__(self, broker, backup, options):
        self.broker = broker
        self.backup = backup
        self.download_ratios = []
        self.count = fill(broker, "orders", options.topic_megabytes)
        fill(broker, "others", options.megabytes - options.topic_megabytes)
        backups.commit(broker, "billing", "orders", 1)
        self.status = backups.checkpoint(broker)

    @contextlib.contextmanager
    def deleted(self):
        """Deletes the topic, and afterwards checks that it is back."""
        call(self.broker, "topic", "delete", "orders")
        yield
        lines = call(self.broker, "consume", "orders", "--until-end", "--json").count("\n")
        assert lines == self.count, f"{lines} of {self.count} records are back"
        assert backups.committed(self.broker, "billing", "orders") == [1]

    def downloaded_bytes(self):
        url = f"http://{self.broker.settings['martlet.http.listeners']}"
        return sum(metric_values(url, "martlet_remote_downloaded_bytes_total"))

    def restore_topic(self):
        with self.deleted():
            bytes_before = self.downloaded_bytes()
            began = time.monotonic()
            report = json.loads(call(self.broker, "remote", "restore", "--topic", "orders", "--json"))
            seconds = time.monotonic() - began
            size = sum(partition["size"] for partition in report["partitions"])
            self.download_ratios.append((self.downloaded_bytes() - bytes_before) / size)
        return seconds

    def restore_by_mirror(self):
        with self.deleted(), new_folder() as folder, contextlib.ExitStack() as running:
            spare = brokers.Martlet(folder / "spare", self.backup.settings)
            began = time.monotonic()
            store = self.backup.restore(spare, "--point", self.status["point"])
            running.enter_context(spare)
            call(spare, "remote", "status", "--wait")
            call(self.broker, "mirror", "create", "orders", "--name", "back", "--from", spare.address, "--acls", "none")
            call(self.broker, "mirror", "promote", "back")
            seconds = time.monotonic() - began
        call(self.broker, "mirror", "delete", "back")
        self.backup.command("delete", "--store", store, "--force", "--yes")
        return seconds


def add_options(parser):
    parser.add_size("--repetitions", 3, tiny=1)
    parser.add_size("--megabytes", 5_000, tiny=10, help="of the whole backup")
    parser.add_size("--topic-megabytes", 100, tiny=2)


def main(options):
    with new_folder() as folder:
        backup = backups.Backup.in_directory(folder / "bucket", interval_ms=ONE_HOUR_MS)
        settings = {"martlet.http.listeners": f"127.0.0.1:{reserve_port()}", "offsets.topic.num.partitions": 50}
        with new_broker(backup.settings | settings) as broker:
            topic = DeletedTopic(broker, backup, options)
            sides = {"spare broker and mirror": topic.restore_by_mirror, "restore --topic": topic.restore_topic}
            compare(sides, options.repetitions, "s")
    show("downloaded by restore --topic", topic.download_ratios, "times the topic's size")
