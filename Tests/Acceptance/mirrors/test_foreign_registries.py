"""Other registries limit their rates, cut their lists, and lack some paths. A mirror gets all schemas, or says so."""

import json
import urllib.parse

import pytest

from testkit import clients, mirrors, registries
from testkit.cli import call, martlet, run
from testkit.object_stores import ScriptedServer
from testkit.registries import Refused, Registry, avro
from testkit.reserved_ports import reserve_port

pytestmark = pytest.mark.martlet
SETTINGS = mirrors.SETTINGS | registries.SETTINGS | {"martlet.shards": 1}
ALL = "/schemas?deleted=true&subjectPrefix=:*:"
TOO_MANY = 429, json.dumps({"error_code": 429, "message": "Too many requests"}), {"Retry-After": "1"}


@pytest.fixture
def source(make_broker):
    registry = Registry(make_broker("source", settings=SETTINGS).start())
    clients.create_topic(registry.broker, "t")
    for name in "a", "b", "c", "d", "e", "f", ":.billing:g":
        registry.register(name, avro(name[-1]))
    registry.register("b", avro("b", later=("int", 0)))
    registry.call("DELETE", "/subjects/b/versions/1")
    registry.call("DELETE", "/subjects/c")
    return registry


@pytest.fixture
def target(make_broker):
    return Registry(make_broker("target", settings=SETTINGS).start())


def front(source, interfere):
    """A server for the source's registry. `interfere` may change the query, or return a response of its own."""

    def respond(request):
        url = urllib.parse.urlsplit(request.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        if response := interfere(url.path, query):
            return response
        try:
            return 200, json.dumps(source.get(f"{url.path}?{urllib.parse.urlencode(query)}"))
        except Refused as refused:
            return refused.code // 100, json.dumps({"error_code": refused.code, "message": refused.message})

    return ScriptedServer(respond)


def has_small_pages(path, query):
    query["limit"] = 3


def cuts_its_list_of_schemas(path, query):
    if path == "/schemas":
        query.update(offset=0, limit=2)


def has_no_list_of_schemas(path, query):
    return (404, "Not found") if path == "/schemas" else None


@pytest.mark.parametrize(
    "quirk",
    [has_small_pages, pytest.param(cuts_its_list_of_schemas, marks=pytest.mark.nightly), has_no_list_of_schemas],
)
def test_all_schemas_come_from_a_registry_that(source, target, quirk):
    with front(source, quirk) as server:
        mirrors.create(source.broker, target.broker, "t", "--from-registry", server.url)
    assert target.get(ALL) == source.get(ALL)


@pytest.mark.nightly
def test_a_deletion_between_two_pages_hides_no_other_schema(source, target):
    undeleted = ["a"]

    def shift(path, query):
        has_small_pages(path, query)
        if path == "/schemas" and query["offset"] != "0" and undeleted:
            source.forget(f"/subjects/{undeleted.pop()}")

    with front(source, shift) as server:
        mirrors.create(source.broker, target.broker, "t", "--from-registry", server.url)
    assert not undeleted and target.get(ALL) == source.get(ALL)


@pytest.mark.nightly
def test_a_rate_limit_is_waited_out(source, target):
    refused = set()

    def refuse_once_in_each_reading(path, query):
        if path == "/subjects" and not query:
            refused.clear()
        if path in ("/contexts", "/config/e") and path not in refused:
            refused.add(path)
            return TOO_MANY

    with front(source, refuse_once_in_each_reading) as server:
        mirrors.create(source.broker, target.broker, "t", "--from-registry", server.url)
    assert target.get(ALL) == source.get(ALL)


@pytest.mark.nightly
@pytest.mark.parametrize("refusal", [(403, "{}"), TOO_MANY], ids=["forbidden", "rate limit"])
def test_a_refusal_fails_the_promotion(source, target, refusal):
    refused = set()
    with front(source, lambda path, query: refusal if path in refused else None) as server:
        mirrors.create(source.broker, target.broker, "t", "--from-registry", server.url)
        refused.add("/contexts")
        source.register(":.late:h", avro("h"))
        done = martlet("mirror", "promote", "m", "--quiet", "0", broker=target.broker, status=1, timeout=300)
        assert "nothing was promoted" in done.stderr and f"status {refusal[0]}" in done.stderr
        refused.clear()
        mirrors.promote(target.broker)
    assert target.get(ALL) == source.get(ALL)


def test_commands_read_all_pages(source):
    with front(source, has_small_pages) as server:
        listed = call(source.broker, "schema", "list", "--registry", server.url)
    assert listed == call(source.broker, "schema", "list", "--registry", source.url)


@pytest.mark.nightly
def test_the_registry_is_reached_through_a_proxy(source, make_broker):
    with front(source, lambda path, query: None) as proxy:
        prefix = ["env", f"http_proxy={proxy.url}", "no_proxy=", "NO_PROXY="]
        target = Registry(make_broker("target", settings=SETTINGS, prefix=prefix).start())
        mirrors.create(source.broker, target.broker, "t", "--from-registry", f"http://127.0.0.1:{reserve_port()}")
    assert target.get(ALL) == source.get(ALL)


def source_with_records(make_broker, records):
    """A broker that serves no registry, and so adds no records of its own."""
    broker = make_broker("source", settings=mirrors.SETTINGS | {"martlet.shards": 1}).start()
    clients.create_topic(broker, "t")
    clients.create_topic(broker, "_schemas", **{"cleanup.policy": "compact"})
    Registry(broker).copy_in(records)
    return broker


def of_redpanda(seq, node, record):
    key, value = record
    return json.dumps(json.loads(key) | {"seq": seq, "node": node}), value


def test_the_lost_writes_of_redpanda_are_skipped(make_broker, target):
    deletion = json.dumps({"keytype": "DELETE_SUBJECT", "subject": "b", "magic": 0}), json.dumps({"subject": "b"})
    records = [
        of_redpanda(0, 1, registries.stored("a", 1, avro("Winner"))),
        of_redpanda(0, 2, registries.stored("a", 1, avro("Loser"))),
        of_redpanda(1, 1, registries.stored("late", 2, avro("Late"))),
        of_redpanda(3, 2, registries.stored("b", 2, avro("Deleted"))),
        of_redpanda(4, 2, deletion),
    ]
    mirrors.create(source_with_records(make_broker, records), target.broker, "t")
    found = [(row["subject"], json.loads(row["schema"])["name"]) for row in target.get(ALL)]
    assert found == [("a", "Winner"), ("b", "Deleted")]
    assert target.get("/subjects") == ["a"]


@pytest.mark.nightly
def test_a_copy_of_redpandas_topic_counts_at_any_offsets(make_broker, target):
    records = [registries.stored("own", 9, avro("Own"))]
    records += [of_redpanda(seq, 1, registries.stored(name, seq + 1, avro(name))) for seq, name in enumerate("ab")]
    mirrors.create(source_with_records(make_broker, records), target.broker, "t")
    assert target.get("/subjects") == ["a", "b", "own"]


@pytest.mark.nightly
def test_an_unreadable_schema_fails_the_promotion(make_broker, target):
    records = [registries.stored("a", 1, avro("A")), registries.stored("b", 2, {"schema": ""})]
    mirrors.create(source_with_records(make_broker, records), target.broker, "t")
    assert "version 1 of 'b'" in run(target.broker, "mirror", "promote", "m", "--quiet", "0", status=1).stderr
    assert "schemas are missing" in run(target.broker, "mirror", "promote", "m", "--now", status=0).stdout
