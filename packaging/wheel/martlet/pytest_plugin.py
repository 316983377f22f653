import pytest

from . import Broker


@pytest.fixture
def martlet():
    """An empty Kafka-compatible broker for this test, with `bootstrap` and `registry_url`."""
    with Broker() as broker:
        yield broker
