"""Registers Debezium's connector with Kafka Connect, and restarts it whenever it has failed.

Connect leaves a failed task alone, even if the reason has passed. A task fails, for example, if it needs the schema
registry while the broker is down. On Kubernetes, Strimzi's `autoRestart` does the work of this script.
"""

import os
import time

import requests

URL = f"{os.environ['CONNECT']}/connectors/shop"

SETTINGS = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "database.hostname": "127.0.0.1",
    "database.port": os.environ["SHOP_PORT"],
    "database.dbname": "postgres",
    "database.user": "debezium",
    "database.password": "debezium",
    "plugin.name": "pgoutput",
    "publication.name": "shop",
    "publication.autocreate.mode": "disabled",
    "table.include.list": "public.orders",
    # The topic is PREFIX.SCHEMA.TABLE.
    "topic.prefix": "shop",
    # By default, Debezium does not report TRUNCATE.
    "skipped.operations": "none",
    # Connect refuses the connector if it cannot promise exactly-once delivery.
    "exactly.once.support": "required",
    # There is no offsets.storage.topic, because the offsets in a connector's own topic cannot be reset
    # (findings/kafka-connect-cannot-reset-a-connectors-own-offsets.sh).
    # Debezium reports a changed key as a delete, a tombstone and an insert, all with one position in PostgreSQL's log.
    # If Connect is killed when it has committed only the delete, Debezium goes on after that position, and the row is
    # lost (findings/debezium-skips-the-rest-of-a-log-record.sh). So only the insert is sent, which names the old key.
    "predicates": "isOldKey",
    "predicates.isOldKey.type": "org.apache.kafka.connect.transforms.predicates.HasHeaderKey",
    "predicates.isOldKey.name": "__debezium.newkey",
    "transforms": "dropOldKey",
    "transforms.dropOldKey.type": "org.apache.kafka.connect.transforms.Filter",
    "transforms.dropOldKey.predicate": "isOldKey",
    # How long Debezium waits before it connects to a lost database again.
    "retriable.restart.connector.wait.ms": "2000",
}


def call(method, path, **options):
    response = requests.request(method, URL + path, timeout=120, **options)
    # While Connect starts, its web server knows no path yet.
    if response.status_code == 404:
        raise requests.ConnectionError()
    if not response.ok:
        raise requests.HTTPError(response.text)
    return response


def restart_if_failed():
    status = call("GET", "/status").json()
    for instance in [status["connector"], *status["tasks"]]:
        if instance["state"] == "FAILED":
            print("restarting after", instance["trace"].splitlines()[0])
            call("POST", "/restart?includeTasks=true&onlyFailed=true")
            return


is_registered = False
while True:
    try:
        if is_registered:
            restart_if_failed()
        else:
            call("PUT", "/config", json=SETTINGS)
            is_registered = True
            print("Debezium is registered")
    except requests.ConnectionError:
        pass  # Connect is starting.
    except requests.RequestException as error:
        print(f"Connect reports {error}")
    time.sleep(2)
