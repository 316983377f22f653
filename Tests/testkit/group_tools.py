"""Topics for the tests of Apache Kafka's tools for groups, and the tables that these tools print."""

import re

from testkit import clients

COUNT = 100


def fill(broker, topic, partitions=1, count=COUNT):
    """The topic with so many records in each of its partitions, a millisecond apart."""
    clients.create_topic(broker, topic, partitions)
    for partition in range(partitions):
        clients.Confluent().produce(broker, topic, partition, "none", range(count), clients.Progress())


def table(output, first="GROUP"):
    """The rows below each heading of what kafka-consumer-groups prints, as dictionaries of the columns."""
    rows, names, starts = [], None, []
    for line in output.splitlines():
        if line.startswith(first + " "):
            headings = list(re.finditer(r"\S+( \(ID\))?", line))
            names, starts = [each[0] for each in headings], [each.start() for each in headings]
        elif names and len(cells := line.split()) >= len(names):
            rows.append(dict(zip(names, cells if len(cells) == len(names) else cut(line, starts))))
    return rows


def cut(line, starts):
    return [line[start:end].strip() for start, end in zip(starts, [*starts[1:], None])]
