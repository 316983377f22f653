"""Books each order of one partition in two ledgers, exactly once. Its arguments: BOOTSTRAP PARTITION PARTITIONS.

Some transactions are aborted first. It prints a line after each commit, and ends at any error.
"""

import faulthandler
import os
import random
import sys
import traceback

from confluent_kafka import Consumer, Producer, TopicPartition

TIMEOUT = 30


def book(orders, prefix=""):
    writer.begin_transaction()
    for order in orders:
        value = prefix + order.value().decode()
        writer.produce("debits", value, partition=partition)
        writer.produce("credits", value, partition=(partition + 1) % partitions)
    writer.flush(TIMEOUT)
    position = TopicPartition("orders", partition, orders[-1].offset() + 1)
    writer.send_offsets_to_transaction([position], reader.consumer_group_metadata(), TIMEOUT)


def work():
    writer.init_transactions(TIMEOUT)
    (position,) = reader.committed([TopicPartition("orders", partition)], TIMEOUT)
    reader.assign([TopicPartition("orders", partition, max(position.offset, 0))])
    while True:
        # Shows where the client is, if a call lasts beyond its timeout.
        faulthandler.dump_traceback_later(2 * TIMEOUT, exit=True)
        orders = [message for message in reader.consume(5, 0.05) if not message.error()]
        if not orders:
            continue
        if random.random() < 0.25:
            book(orders, prefix="aborted ")
            writer.abort_transaction(TIMEOUT)
        book(orders)
        writer.commit_transaction(TIMEOUT)
        print("committed", flush=True)


if __name__ == "__main__":
    partition, partitions = int(sys.argv[2]), int(sys.argv[3])
    common = {"bootstrap.servers": sys.argv[1], "log_level": 2}
    writer = Producer(common | {"transactional.id": f"books-{partition}", "linger.ms": 0})
    reader = Consumer(common | {"group.id": "books", "enable.auto.commit": False, "fetch.wait.max.ms": 20})
    try:
        work()
    finally:
        # A new instance goes on from the committed offset, so nothing has to be closed.
        traceback.print_exc()
        os._exit(1)
