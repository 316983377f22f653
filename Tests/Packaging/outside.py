"""A client for the broker in a container that is not Martlet's own: the host's kcat."""

from containers import run


def carry_record(container, port=9092, topic="orders", settings=None):
    """Writes a record and reads it. kcat first connects where a published port leads, and resolves names as the
    container does.
    """
    facts = container.inspect()
    kcat = [
        "nsenter",
        "--net",
        "--target",
        facts["State"]["Pid"],
        "unshare",
        "--mount",
        "sh",
        "-c",
        'mount --bind "$0" /etc/hosts && exec "$@"',
        facts["HostsPath"],
        "timeout",
        30,
        "kcat",
        "-q",
        "-b",
        f"{container.address}:{port}",
        "-t",
        topic,
        "-p",
        0,
        "-Xbroker.address.family=v4",
        *(f"-X{key}={value}" for key, value in (settings or {}).items()),
    ]
    run(*kcat, "-P", input=f"through {port}\n")
    assert run(*kcat, "-C", "-o", -1, "-c", 1, "-Xfetch.wait.max.ms=10") == f"through {port}"
