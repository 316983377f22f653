"""The cluster of the tests that damage or lose disks."""

import pytest

from testkit.clusters import Cluster
from testkit.replicated_topic import create, write


@pytest.fixture
def cluster(tmp_path, request):
    """A cluster whose topic has 1,000 records."""
    with Cluster(tmp_path) as cluster:
        request.node.brokers = cluster.brokers
        create(cluster)
        write(cluster, range(1_000))
        yield cluster
