"""Which tests run, and with which seed."""

import os
import random

import pytest

from testkit import clients

# Of all random choices. The workers of pytest inherit it.
SEED = int(os.environ.setdefault("MARTLET_SEED", str(random.randrange(1_000_000_000))))


def need(variable):
    """The value of the environment variable; without it the test is skipped."""
    value = os.environ.get(variable)
    if not value:
        pytest.skip(f"{variable} is not set")
    return value


def each_client():
    """The parameters for a long test of every client.

    `make test` runs it with librdkafka, `make nightly` with the others.
    """
    return [
        pytest.param(client, id=client.name, marks=() if isinstance(client, clients.Confluent) else pytest.mark.nightly)
        for client in clients.ALL
    ]
