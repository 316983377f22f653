"""A service that takes an order. It asks for notifications and knows nothing of their delivery."""

import argparse
import json
import os
import sys
import time

from confluent_kafka import Producer

WAREHOUSE = f"http://127.0.0.1:{os.environ['WEBHOOK_PORT']}/warehouse"

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("order", type=int, help="the number of the order")
parser.add_argument("customer", help="an e-mail address")
parser.add_argument("--review-in", type=float, metavar="SECONDS", help="ask for a review after so long")
arguments = parser.parse_args()

producer = Producer({"bootstrap.servers": os.environ["BOOTSTRAP"], "enable.idempotence": True, "log_level": 2})
errors = []


def notify(template, to, key, headers=None):
    request = json.dumps({"to": to, "template": template, "data": {"order": arguments.order}})
    # The id follows from the order, so a receiver can also tell when a shop that has crashed asks again.
    headers = {"id": f"{template}-{arguments.order}"} | (headers or {})
    producer.produce("notifications", request, key, headers=headers, on_delivery=lambda error, _: errors.append(error))


notify("receipt", arguments.customer, key=arguments.customer)
notify("pack", WAREHOUSE, key=WAREHOUSE)
if arguments.review_in is not None:
    due_ms = int((time.time() + arguments.review_in) * 1000)
    # With the customer as its key, this request would hold up the customer's next receipts until it is due.
    notify("review", arguments.customer, key=None, headers={"martlet-deliver-at": str(due_ms)})
producer.flush()
if any(errors):
    sys.exit(f"Order {arguments.order}: {errors}")
print(f"Order {arguments.order}: the broker has the requests for its notifications.")
