"""Starts the shop's database, the capture of its changes, and two followers."""

import subprocess

from postgres import start_postgres
from runner import Example

WEEK_MS = 7 * 24 * 3600 * 1000

with Example(__file__) as example:
    example.start_broker()
    example.martlet(
        "topic",
        "create",
        "shop.changes",
        "--if-not-exists",
        "--partitions=1",
        "--config=cleanup.policy=compact",
        f"--config=delete.retention.ms={WEEK_MS}",
    )
    shop = start_postgres(example, "shop-db", "wal_level=logical", "max_slot_wal_keep_size=32MB")
    subprocess.run(["psql", shop, "-Xq", "--set=ON_ERROR_STOP=1", "--file", example.folder / "shop.sql"], check=True)
    example.variables |= {"SHOP": shop, "REPLICA": start_postgres(example, "replica-db")}
    for name in ("capture", "replica", "view"):
        example.start(name, "python", f"{name}.py")
    example.serve("Examples/commit-log/README.md has changes to try.")
