"""Two clusters that mirror each other do not undo each other's changes."""

import pytest

from testkit import clients, mirrors, registries, secured
from testkit.cli import call
from testkit.registries import Registry, avro
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
SETTINGS = mirrors.SETTINGS | registries.SETTINGS | secured.AUTHORIZER | {"super.users": "User:ANONYMOUS"}


@pytest.fixture
def east(make_broker):
    return make_broker("east", settings=SETTINGS).start()


@pytest.fixture
def west(make_broker):
    return make_broker("west", settings=SETTINGS).start()


def test_a_revoked_right_and_a_removed_quota_do_not_come_back(east, west):
    def rules(broker):
        return call(broker, "acl", "list") + call(broker, "quota", "get")

    call(east, "acl", "grant", "alice", "reader", "--group", "billing")
    call(east, "quota", "set", "--user", "carol", "producer_byte_rate=1000")
    mirrors.create(east, west, "*", "--acls", "all")
    mirrors.create(west, east, "*", "--acls", "all")
    wait_until(lambda: "alice" in rules(west) and "carol" in rules(west), seconds=120)
    call(west, "mirror", "pause", "m")
    call(east, "acl", "revoke", "alice", "reader", "--group", "billing")
    call(east, "quota", "unset", "--user", "carol", "producer_byte_rate")
    call(west, "acl", "grant", "witness", "reader", "--group", "billing")
    wait_until(lambda: "witness" in rules(east), seconds=120)
    assert "alice" not in rules(east) and "carol" not in rules(east)
    call(west, "mirror", "resume", "m")
    wait_until(lambda: "alice" not in rules(west) and "carol" not in rules(west), seconds=120)


def test_a_registry_is_not_mirrored_back_over_its_source(east, west):
    original, copy = Registry(east), Registry(west)
    clients.create_topic(east, "t")
    for name in ("kept", "deleted"):
        original.register(name, avro(name))
    mirrors.create(east, west, "*", "--prefix", "east.", name="east")
    wait_until(lambda: copy.get("/subjects") == ["deleted", "kept"], seconds=120)
    call(west, "mirror", "pause", "east")
    mirrors.create(west, east, "*", "--prefix", "west.", name="west")
    assert mirrors.status(east, "west")["settings"]["schema.context"] == ".west"

    original.call("PUT", "/config/kept", {"compatibility": "FULL"})
    original.call("DELETE", "/subjects/deleted")
    call(east, "mirror", "alter", "west", "--schema-context", ".")
    wait_until(
        lambda: "would undo the other cluster's changes" in (mirrors.status(east, "west")["problem"] or ""), seconds=120
    )
    assert original.get("/config/kept")["compatibilityLevel"] == "FULL" and "deleted" not in original.get("/subjects")
