"""Starts two producers of logs and metrics, and the readers that bring them to a store and to Prometheus."""

import os
import secrets
from string import Template

from postgres import start_postgres
from runner import Example


def configuration(example, name):
    """A copy of a configuration file, with the example's ports filled in."""
    file = example.data / name
    file.write_text(Template((example.folder / name).read_text()).substitute(example.variables))
    return file


def choose_stores(example):
    store, index = example.data / "store", example.data / "opensearch-index"
    example.variables["NEW_STORE"] = "sqlite"
    if url := os.environ.get("OPENSEARCH_URL"):
        # The server is not ours, so the index gets a name that nobody else uses.
        if not index.exists():
            index.write_text(f"martlet-example-{secrets.token_hex(4)}")
        example.variables |= {"NEW_STORE": "opensearch", "INDEX_URL": f"{url.rstrip('/')}/{index.read_text()}"}
    if not store.exists() or store.read_text().strip() != example.variables["NEW_STORE"]:
        store.write_text("postgres\n")


with Example(__file__) as example:
    example.start_broker(f"martlet.http.listeners=127.0.0.1:{example.port('BROKER_HTTP_PORT')}")
    example.martlet("topic", "create", "logs", "--if-not-exists")
    example.martlet(
        "topic", "create", "metrics", "--if-not-exists", "--config=cleanup.policy=compact", "--config=segment.ms=600000"
    )
    example.variables["POSTGRES"] = start_postgres(example, "postgres")
    choose_stores(example)
    example.start("indexer", "python", "indexer.py")
    example.start("metrics-page", "python", "metrics_page.py", port=example.port("METRICS_PORT"))
    prometheus, syslog, shop = map(example.port, ("PROMETHEUS_PORT", "SYSLOG_PORT", "SHOP_PORT"))
    example.start(
        "prometheus",
        "prometheus",
        "--config.file",
        configuration(example, "prometheus.yml"),
        "--storage.tsdb.path",
        example.data / "prometheus",
        "--web.listen-address",
        f"127.0.0.1:{prometheus}",
        port=prometheus,
        quiet=True,
    )
    example.start(
        "rsyslog", "rsyslogd", "-n", "-iNONE", "-f", configuration(example, "rsyslog.conf"), port=syslog, quiet=True
    )
    example.start("shop", "python", "shop.py", port=shop)
    example.start("visitor", "curl", "--silent", "--rate", "2/s", f"127.0.0.1:{shop}/tea?visit=[1-9999999]", quiet=True)
    example.serve(
        "Examples/metrics-and-logs/README.md has things to try.\n"
        f"A graph: http://127.0.0.1:{prometheus}/classic/graph?g0.expr=shop_requests_total&g0.range_input=5m&g0.tab=0"
    )
