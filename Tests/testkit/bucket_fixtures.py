"""Backups that earlier versions wrote, kept in Tests/Fixtures/buckets as NAME.tar.gz: later versions restore them.

To keep the format of another version:
`MARTLET_BINARY=… PYTHONPATH=Tests .venv/bin/python -m testkit.bucket_fixtures NAME [SETTING=VALUE…]`.
The settings are those of the topic.
"""

import sys
import tarfile
import tempfile
from pathlib import Path

from testkit import backups, brokers
from testkit.clients import create_topic
from testkit.paths import ROOT

FOLDER = ROOT / "Tests/Fixtures/buckets"
TOPIC = "events"
COMMITTED = ["plain", "committed", "last"]


def write_records(broker):
    """Writes COMMITTED in three rounds. An aborted transaction has its record and its marker in different rounds."""
    backups.produce(broker, TOPIC, ["plain"])
    client = backups.producer(broker, **{"transactional.id": "writer"})
    client.init_transactions(60)
    for value, end in [("aborted", client.abort_transaction), ("committed", client.commit_transaction)]:
        client.begin_transaction()
        client.produce(TOPIC, value)
        assert client.flush(60) == 0
        backups.checkpoint(broker)
        end(60)
    backups.produce(broker, TOPIC, ["last"])
    backups.checkpoint(broker)


def main(name, *settings):
    with tempfile.TemporaryDirectory() as folder:
        backup = backups.Backup.in_directory(Path(folder, "bucket"), interval_ms=3_600_000)
        with brokers.Martlet(Path(folder, "broker"), backup.settings) as broker:
            create_topic(broker, TOPIC, **dict(setting.split("=") for setting in ("retention.ms=-1", *settings)))
            write_records(broker)
        with tarfile.open(FOLDER / f"{name}.tar.gz", "w:gz") as archive:
            archive.add(backup.folder, ".")


if __name__ == "__main__":
    main(*sys.argv[1:])
