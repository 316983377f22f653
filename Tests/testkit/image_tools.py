"""The tools that the image has in place of Kafka's. They are the program `martlet` under other names."""

from testkit.paths import BINARY

TOOLS = [
    "kafka-topics",
    "kafka-broker-api-versions",
    "kafka-console-producer",
    "kafka-console-consumer",
    "kafka-configs",
    "kafka-acls",
    "kafka-consumer-groups",
]


def link_tools(directory):
    """Makes the links that the image has, and returns their folder."""
    folder = directory / "bin"
    folder.mkdir()
    for name in ["cub", *TOOLS, *(f"{tool}.sh" for tool in TOOLS)]:
        (folder / name).symlink_to(BINARY)
    return folder
