"""Three cafés that make up sales. One sale in thirty comes late, as from a till that was offline."""

import json
import random
import time

from confluent_kafka import Producer

from sales import BOOTSTRAP, DATA

SHOPS = ["airport", "harbour", "station"]
MENU = {"espresso": 250, "double espresso": 340, "latte": 390, "iced latte": 420, "green tea": 300, "iced tea": 350}

# All sales of a shop must be in one partition. murmur2 chooses the same one as Java and `martlet produce` do.
producer = Producer(
    {
        "bootstrap.servers": BOOTSTRAP,
        "enable.idempotence": True,
        "partitioner": "murmur2_random",
        "delivery.timeout.ms": 0,
        "log_level": 2,
    }
)


def check(error, _record):
    if error:
        raise SystemExit(f"a sale was refused: {error}")


def sell(minutes_ago):
    item = random.choice(list(MENU))
    producer.produce(
        "sales",
        key=random.choice(SHOPS),
        value=json.dumps({"item": item, "cents": MENU[item]}),
        timestamp=int((time.time() - 60 * minutes_ago) * 1000),
        on_delivery=check,
    )


# The first start makes up the past five hours, so that there are final windows to look at.
if not (DATA / "opened").exists():
    (DATA / "opened").touch()
    for minutes in range(5 * 60, 0, -1):
        sell(minutes)
while True:
    sell(random.uniform(30, 110) if random.randrange(30) == 0 else 0)
    producer.flush()
    time.sleep(0.5)
