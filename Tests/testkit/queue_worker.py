"""A worker of test_queues_kills.py: `python -m testkit.queue_worker BOOTSTRAP`.

It prints events as JSON: a name, a time and the numbers of jobs.
"""

import json
import sys
import time

from confluent_kafka import AcknowledgeType, KafkaError

from testkit import queues

SECONDS_PER_JOB = 0.006


def outcome(job, delivery):
    """Of a hundred jobs one is rejected, one fails always, and three fail once."""
    if job % 100 == 0:
        return AcknowledgeType.REJECT
    return AcknowledgeType.RELEASE if job % 100 == 1 or (job % 100 < 5 and delivery == 1) else AcknowledgeType.ACCEPT


def due_time(message):
    return int(dict(message.headers() or []).get(queues.DELIVER_AT, 0))


def report(event, messages, moment=None):
    print(json.dumps([event, moment or time.monotonic(), [int(each.value()) for each in messages]]), flush=True)


def work(consumer):
    while True:
        # A response may be read late, so a delivery gets a time before its request.
        asked, messages = time.monotonic(), []
        while not messages:
            messages = [each for each in consumer.poll(1) if not each.error()]
        report("delivered", messages, asked)
        report("received", messages)
        report("early", [each for each in messages if due_time(each) > queues.now_ms()])
        time.sleep(SECONDS_PER_JOB * len(messages))
        outcomes = [(each, outcome(int(each.value()), each.delivery_count())) for each in messages]
        accepted = [each for each, kind in outcomes if kind == AcknowledgeType.ACCEPT]
        report("accepting", accepted)
        for each, kind in outcomes:
            consumer.acknowledge(each, kind)
        for place, error in consumer.commit_sync().items():
            # After any other error the outcome is unknown.
            if not error or error.args[0].code() == KafkaError.INVALID_RECORD_STATE:
                report(
                    "refused" if error else "acknowledged",
                    [each for each in accepted if each.partition() == place.partition],
                )


if __name__ == "__main__":
    work(queues.consumer(sys.argv[1], **{"max.poll.records": 20}))
