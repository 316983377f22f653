import contextlib
import functools

import pytest

from testkit.backups import Backup
from testkit.object_stores import SERVERS
from testkit.selection import need


@pytest.fixture(scope="module")
def server_named(tmp_path_factory):
    """Starts each kind of server when a test first asks for it."""
    with contextlib.ExitStack() as servers:

        @functools.cache
        def start(name):
            kind = SERVERS[name]
            return servers.enter_context(kind(need(kind.variable), tmp_path_factory.mktemp(name)))

        yield start


@pytest.fixture(params=SERVERS)
def server(request, server_named):
    return server_named(request.param)


@pytest.fixture
def backup(tmp_path):
    """A backup that has its first round within seconds, and further ones only when a test asks for them."""
    return Backup.in_directory(tmp_path / "bucket", interval_ms=3_600_000)
