"""The second reader: reads the whole topic, and learns which products interest the same visitors."""

import json
import math
import os
from collections import defaultdict
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, KafkaError, TopicPartition

import activity
from catalog import PRICES


def history():
    """Yields the events from the beginning of each partition to its end. Commits no offsets."""
    settings = {"group.id": "train", "enable.auto.commit": False, "enable.partition.eof": True}
    with closing(activity.new_consumer(settings)) as consumer:
        topic = consumer.list_topics(activity.TOPIC, timeout=60).topics[activity.TOPIC]
        if topic.error:
            raise SystemExit(topic.error.str())
        unfinished = set(topic.partitions)
        consumer.assign([TopicPartition(activity.TOPIC, partition, OFFSET_BEGINNING) for partition in unfinished])
        while unfinished:
            for message in consumer.consume(1000, timeout=0.2):
                if message.error() and message.error().code() == KafkaError._PARTITION_EOF:
                    unfinished.discard(message.partition())
                else:
                    yield from activity.decode([message])


def most_similar(product, visitors):
    """The two products whose visitors overlap most with this one's (cosine similarity)."""
    own = visitors[product]
    scores = {
        other: len(own & theirs) / math.sqrt(len(own) * len(theirs))
        for other, theirs in visitors.items()
        if other != product and own & theirs
    }
    return sorted(scores, key=lambda other: (-scores[other], other))[:2]


def main():
    # These are sets, so an event that was sent twice counts once.
    visitors = defaultdict(set)
    for event in history():
        if event["product"] in PRICES:
            visitors[event["product"]].add(event["visitor"])
    model = {product: most_similar(product, visitors) for product in sorted(visitors)}
    # The shop finds the old model or the new one, never half of one.
    with open(activity.DATA / "recommendations.new", "w") as draft:
        print(json.dumps(model), file=draft, flush=True)
        os.fsync(draft)
    os.replace(draft.name, activity.DATA / "recommendations.json")
    for product, others in model.items():
        print(f"{product:>8}: {len(visitors[product])} visitors, who also like {' and '.join(others) or 'nothing'}")


if __name__ == "__main__":
    main()
