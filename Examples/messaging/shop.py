"""A service that takes an order. It asks for two notifications and knows nothing of their delivery."""

import argparse
import json
import os
import sys

from confluent_kafka import Producer

WAREHOUSE = f"http://127.0.0.1:{os.environ['WEBHOOK_PORT']}/warehouse"

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("order", type=int, help="the number of the order")
parser.add_argument("customer", help="an e-mail address")
arguments = parser.parse_args()

producer = Producer({"bootstrap.servers": os.environ["BOOTSTRAP"], "enable.idempotence": True, "log_level": 2})
errors = []
for template, to in {"receipt": arguments.customer, "pack": WAREHOUSE}.items():
    request = json.dumps({"to": to, "template": template, "data": {"order": arguments.order}})
    # The key follows from the order, so a receiver can also tell when a shop that has crashed asks again.
    key = f"{template}-{arguments.order}"
    producer.produce("notifications", request, key, on_delivery=lambda error, _: errors.append(error))
producer.flush()
if any(errors):
    sys.exit(f"Order {arguments.order}: {errors}")
print(f"Order {arguments.order}: the broker has the requests for two notifications.")
