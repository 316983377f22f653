"""Reads Martlet's files with Apache Kafka's kafka-dump-log."""

import re

# "-1 is followed by N" it says of every segment but the first.
BAD = re.compile(
    r"exception|error|mismatch|corrupt|isvalid: false|not found|\d\d is followed by|did not", re.IGNORECASE
)


def files(partition, ending):
    return sorted(partition.glob(f"*.{ending}"))


def run(tools, names, *options):
    return tools.run("kafka-dump-log", "--files", ",".join(map(str, names)), *options)
