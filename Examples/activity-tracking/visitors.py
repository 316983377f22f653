"""Simulated visitors: those of the last three days at the first start, then one after another as time passes."""

import random
import time
import uuid

import activity
from catalog import DEPARTMENTS, PRICES


def visit(dice):
    """Yields the events of one session, without their times. Each visitor prefers one department."""
    number = dice.randrange(3000)
    favorites = list(DEPARTMENTS.values())[number % len(DEPARTMENTS)]
    steps, cart = [("view", "/", None)], []
    while dice.random() < 0.75:
        product = dice.choice(list(favorites if dice.random() < 0.9 else PRICES))
        steps.append(("view", f"/products/{product}", product))
        if dice.random() < 0.2:
            cart.append(product)
            steps += [("add", f"/products/{product}", product), ("view", "/cart", None)]
    if cart and dice.random() < 0.5:
        steps += [("buy", "/cart", product) for product in cart] + [("view", "/thanks", None)]
    for action, page, product in steps:
        event_id = str(uuid.UUID(bytes=dice.randbytes(16), version=4))
        yield {"id": event_id, "visitor": f"simulated-{number}", "action": action, "page": page, "product": product}


def past_events():
    # A fixed seed gives the same ids again, in case the first start is interrupted.
    dice, now = random.Random(1), int(time.time())
    for start in range(now - 3 * 24 * 3600, now - 600, 300):
        for index, event in enumerate(visit(dice)):
            yield event | {"time": (start + 10 * index) * 1000}


def write(producer, events):
    acknowledgements = [activity.send(producer, event) for event in events]
    producer.flush()
    for acknowledgement in acknowledgements:
        acknowledgement.result()


def main():
    producer = activity.new_producer(timeout_seconds=120)
    written = activity.DATA / "history-written"
    if not written.exists():
        write(producer, past_events())
        written.touch()
        print("three days of history are in the topic")
    while True:
        for event in visit(random.Random()):
            while (activity.DATA / "pause").exists():
                time.sleep(0.3)
            write(producer, [event | {"time": int(time.time() * 1000)}])
            time.sleep(0.3)


if __name__ == "__main__":
    main()
