"""A service that takes an order. It asks for three notifications and knows nothing of their delivery."""
import argparse
import os

import topics

WAREHOUSE = f"http://127.0.0.1:{os.environ['WEBHOOK_PORT']}/warehouse"

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("order", type=int, help="the number of the order")
parser.add_argument("customer", help="an e-mail address")
arguments = parser.parse_args()


def notify(to, template, delay_seconds=0):
    request = {"to": to, "template": template, "data": {"order": arguments.order}, "delay_seconds": delay_seconds}
    # The key follows from the order, so a shop that has crashed may ask again: the sender takes each key once.
    topics.write(topics.REQUESTS, f"{template}-{arguments.order}", request)


notify(arguments.customer, "review", delay_seconds=3)
notify(arguments.customer, "receipt")
notify(WAREHOUSE, "pack")
print(f"Order {arguments.order}: the broker has the requests for three notifications.")
