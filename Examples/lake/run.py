"""Starts the shop's database, the broker with its schema registry, Kafka Connect with Debezium, and the sink."""

import os
import subprocess
import sys
from pathlib import Path
from string import Template

from postgres import start_postgres
from runner import Example


def folder_in(variable, content):
    """The folder that an environment variable names. `make` downloads the content and sets the variable."""
    folder = os.environ.get(variable)
    if not folder or not Path(folder).is_dir():
        sys.exit(f"Set {variable} to a folder with {content}: see Examples/lake/README.md.")
    return Path(folder).resolve()


def link_plugins(example, plugins):
    """Connect expects a folder that has one folder for each plugin."""
    folder = example.data / "plugins"
    folder.mkdir(exist_ok=True)
    for name, target in plugins.items():
        (folder / name).unlink(missing_ok=True)
        (folder / name).symlink_to(target)


def start_connect(example, kafka):
    port = example.port("CONNECT_PORT")
    example.variables["CONNECT"] = f"http://127.0.0.1:{port}"
    template = Template((example.folder / "worker.properties").read_text())
    settings = example.data / "worker.properties"
    settings.write_text(template.substitute(example.variables))
    # Java starts faster without its optimizing compiler.
    variables = ["KAFKA_HEAP_OPTS=-Xmx512M", "KAFKA_OPTS=-XX:TieredStopAtLevel=1", f"LOG_DIR={example.data}/java"]
    example.start("connect", "env", *variables, kafka / "bin/connect-distributed.sh", settings, port=port, quiet=True)


kafka = folder_in("KAFKA_HOME", "Apache Kafka")
plugins = {
    "debezium": folder_in("DEBEZIUM_HOME", "Debezium's connector for PostgreSQL"),
    "avro-converter": folder_in("AVRO_CONVERTER_HOME", "Confluent's Avro converter"),
}

with Example(__file__) as example:
    registry = f"127.0.0.1:{example.port('REGISTRY_PORT')}"
    example.variables["REGISTRY"] = f"http://{registry}"
    example.start_broker(f"martlet.registry.listeners={registry}")
    # One partition keeps all changes in the database's order. The broker refuses values that do not fit their schema.
    example.martlet(
        "topic",
        "create",
        "shop.public.orders",
        "--if-not-exists",
        "--partitions=1",
        "--config=martlet.value.schema.validation=full",
    )

    shop = start_postgres(example, "shop-db", "wal_level=logical", port=example.port("SHOP_PORT"))
    subprocess.run(["psql", shop, "-Xq", "--set=ON_ERROR_STOP=1", "--file", example.folder / "shop.sql"], check=True)
    example.variables["SHOP"] = shop

    subprocess.run([sys.executable, example.folder / "lake.py"], env=example.environment, check=True)

    link_plugins(example, plugins)
    start_connect(example, kafka)
    example.start("connector", "python", "connector.py")
    example.start("sink", "python", "sink.py")
    example.serve("Examples/lake/README.md has changes to try.")
