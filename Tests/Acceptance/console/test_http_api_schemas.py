"""Checking, registering and configuring schemas in the HTTP API, and samples. Permissions are in
test_http_api_security.py.
"""

import itertools
import json

import pytest

from testkit import brokers, cli
from testkit.http_api import SETTINGS, Api, problem, refusal, values
from testkit.registries import PROTO_FILES, Registry, avro, json_schema

pytestmark = pytest.mark.martlet
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with brokers.Martlet(tmp_path_factory.mktemp("schemas"), SETTINGS) as broker:
        yield broker
        assert broker.stop() == 0


@pytest.fixture
def api(shared, request):
    request.node.brokers = [shared]
    return Api(shared)


@pytest.fixture
def name():
    return f"s{next(NUMBERS)}"


def body(schema):
    """Turns a body for the registry's API into one for the HTTP API."""
    return {"type": schema.get("schemaType", "AVRO"), "schema": schema["schema"]}


def schema_command(api, *arguments, status=0):
    return cli.martlet("schema", *arguments, "--registry", Registry(api.broker).url, status=status)


def test_a_check_predicts_the_registration(api, name):
    path, first = f"/schemas/{name}", body(avro(page="string"))
    checked = api.post(f"{path}/check", **first)
    assert (checked["result"], checked["latestVersion"], checked["diff"]) == ("compatible", None, None)
    assert refusal(api.get, path) == 404
    registered = api.post(f"{path}/versions", **first)
    assert Registry(api.broker).get(f"/subjects/{name}/versions/1")["id"] == registered["id"]

    unchanged = first | {"schema": api.get(path)["source"]}
    assert api.post(f"{path}/check", **unchanged)["result"] == "unchanged"
    assert api.post(f"{path}/versions", **unchanged) == registered

    breaking = body(avro(page="string", age="int"))
    checked = api.post(f"{path}/check", **breaking)
    assert checked["result"] == "incompatible" and "View.age" in checked["reasons"][0]
    assert any('"age"' in line["text"] for line in checked["diff"]["lines"] if line["change"] == "added")
    refused = problem(api.post, f"{path}/versions", **breaking)
    assert refused["status"] == 409 and checked["reasons"][0] in refused["detail"]

    harmless = body(avro(page="string", age=("int", 0)))
    assert api.post(f"{path}/check", **harmless)["result"] == "compatible"
    assert api.post(f"{path}/versions", **harmless)["version"] == 2


@pytest.mark.parametrize("operation", ["check", "versions"])
def test_bad_requests_are_refused(api, name, operation):
    good = body(avro(page="string"))
    for bad in (
        {"schema": "{"},
        {"schema": ""},
        {"type": "PROTOBUF", "schema": "message {"},
        {"type": "XML"},
        {"references": [{"name": "a"}]},
    ):
        assert refusal(api.post, f"/schemas/{name}/{operation}", **good | bad) == 400, bad
    assert refusal(api.post, f"/schemas//{operation}", **good) == 400
    missing = [{"name": "a", "subject": "absent"}]
    assert "'absent'" in problem(api.post, f"/schemas/{name}/{operation}", **good, references=missing)["detail"]


@pytest.mark.parametrize("kind", ["AVRO", "JSON"])
def test_a_missing_comma_is_located(api, name, kind):
    refused = problem(api.post, f"/schemas/{name}/check", type=kind, schema='{\n  "type": "string"\n  "doc": ""\n}')
    assert refused["detail"].endswith("at line 3, column 3")


@pytest.mark.parametrize("mode", ["READONLY", "IMPORT"])
def test_modes_apply_and_a_check_names_them(api, name, mode):
    Registry(api.broker).call("PUT", f"/mode/{name}", {"mode": mode})
    assert api.post(f"/schemas/{name}/check", **body(avro()))["mode"] == mode
    assert refusal(api.post, f"/schemas/{name}/versions", **body(avro())) == 409
    expected = 409 if mode == "READONLY" else None
    assert refusal(api.call, "PUT", f"/schemas/{name}/compatibility", compatibility="NONE") == expected


def test_levels_are_set_and_go_back_to_the_default(api, name):
    own, default = f"/schemas/{name}/compatibility", "/registry/compatibility"
    assert api.get(own) == api.get(default) == {"compatibility": "BACKWARD", "default": True}
    api.call("PUT", default, compatibility="FULL")
    assert api.get(own) == {"compatibility": "FULL", "default": True}
    api.call("PUT", own, compatibility="NONE")
    assert api.get(own) == {"compatibility": "NONE", "default": False}
    for schema in (avro(page="string"), avro(page="int")):
        api.post(f"/schemas/{name}/versions", **body(schema))
    for _ in range(2):
        api.delete(own)
        assert api.get(own) == {"compatibility": "FULL", "default": True}
    assert Registry(api.broker).refusal("GET", f"/config/{name}") == 40408
    assert refusal(api.call, "PUT", "/schemas//compatibility", compatibility="NONE") == 400
    api.delete(default)
    assert api.get(default) == {"compatibility": "BACKWARD", "default": True}


@pytest.mark.parametrize("way", ["api", "command"])
def test_going_back_to_the_default_level_keeps_other_settings(api, name, way):
    registry = Registry(api.broker)
    registry.call("PUT", f"/config/{name}", {"compatibility": "NONE", "normalize": True})
    if way == "api":
        api.delete(f"/schemas/{name}/compatibility")
    else:
        assert schema_command(api, "compatibility", name, "--reset").stdout == "BACKWARD\n"
    assert registry.get(f"/config/{name}") == {"normalize": True, "compatibilityLevel": "BACKWARD"}
    assert api.get(f"/schemas/{name}/compatibility")["default"]


def test_a_schema_with_a_reference_has_samples_that_can_be_written(api, name):
    api.post(f"/schemas/{name}-money/versions", type="PROTOBUF", schema=PROTO_FILES["money.proto"])
    reference = {"name": "money.proto", "subject": f"{name}-money"}
    path = f"/schemas/{name}-value"
    order = {"type": "PROTOBUF", "schema": PROTO_FILES["order.proto"], "references": [reference]}
    assert api.post(f"{path}/check", **order)["result"] == "compatible"
    api.post(f"{path}/versions", **order)
    assert api.get(path)["references"] == [reference | {"version": 1}]

    note, order = api.get(f"{path}/sample")["value"], api.get(f"{path}/sample", message="Order")["value"]
    assert order == {"customer": "text", "total": {"cents": 1}}
    assert json.loads(schema_command(api, "sample", f"{name}-value", "--message", "Order").stdout) == order
    api.produce(api.create(name), {"value": note}, {"value": order, "valueMessage": "Order"})
    assert values(api.read(name)) == [note, order]
    assert refusal(api.get, f"{path}/sample", message="Absent") == 404


def test_a_sample_that_cannot_be_valid_says_why(api, name):
    schema = json_schema(type="object", properties={"sku": {"type": "string", "pattern": "^A-7$"}}, required=["sku"])
    api.post(f"/schemas/{name}/versions", **body(schema))
    sample = api.get(f"/schemas/{name}/sample")
    assert sample["value"] == {"sku": "text"} and "^A-7$" in sample["problem"]
    done = schema_command(api, "sample", name, status=1)
    assert json.loads(done.stdout) == sample["value"] and sample["problem"] in done.stderr


@pytest.mark.nightly
@pytest.mark.parametrize("operation", ["check", "versions"])
def test_the_registrys_work_counts_for_the_request_quota(make_broker, operation):
    """The quota allows 50 ms in its window. The request is small, so only parsing its reference can use that up."""
    api = Api(make_broker(settings=SETTINGS).start())
    Registry(api.broker).register("large", json_schema(allOf=[{}] * 50_000))
    cli.call(api.broker, "quota", "set", "--client-id", "martlet-console", "request_percentage=0.5")
    referring = body(json_schema(**{"$ref": "large.json"}))
    api.post(f"/schemas/small/{operation}", **referring, references=[{"name": "large.json", "subject": "large"}])
    assert refusal(api.post, f"/schemas/other/{operation}", **body(avro())) == 429
