"""Requests that schemathesis makes from openapi.json, valid and invalid: none gets a 5xx, and each response is as
described.
"""

import copy
import os

import pytest

from testkit import brokers, cli, mirrors
from testkit.http_api import DESCRIPTION, OPERATIONS, SETTINGS, Api, open_transaction
from testkit.registries import Registry, avro
from testkit.secured import AUTHORIZER
from testkit.selection import SEED

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
EXAMPLES = 50
# The server has 48 KiB for a request's line and all headers. This leaves 2 KiB for the headers.
MAXIMUM_URL_BYTES = 46 * 1024
BYTES_FOR_EACH_PARAMETER = 64
# Random strings would hardly ever get past the first check.
MEANINGFUL = {
    **dict.fromkeys(["group", "id", "mirror", "user", "name", "pattern", "password", "filter"], ["real"]),
    **dict.fromkeys(["topic", "target"], ["real", "typed"]),
    **dict.fromkeys(["time", "until"], ["0", "15m", str(2**63 - 1)]),
    "subject": ["typed-value"],
    "schema": ['"int"', avro(page="string")["schema"]],
    "broker": [1],
    "partition": [0, 1],
    "where": ["page=home"],
    "principal": ["User:real"],
    "host": ["::1"],
    "from": [1, 2],
    "version": [1, 2],
    "keyBase64": ["/w=="],
    "valueBase64": ["AAAAAAE="],
}


@pytest.fixture(scope="module")
def schemathesis(tmp_path_factory):
    os.environ["HYPOTHESIS_STORAGE_DIRECTORY"] = str(tmp_path_factory.mktemp("hypothesis"))
    return pytest.importorskip("schemathesis")


@pytest.fixture(scope="module")
def source(schemathesis, tmp_path_factory):
    with brokers.Martlet(tmp_path_factory.mktemp("source")) as source:
        cli.call(source, "topic", "create", "mirrored")
        yield source


@pytest.fixture
def api(source, make_broker):
    """Of a broker that has something of every kind."""
    broker = make_broker(
        settings=SETTINGS
        | AUTHORIZER
        | {"super.users": "User:ANONYMOUS", "connection.failed.authentication.delay.ms": 0}
    ).start()
    api = Api(broker)
    for schema in (avro(page="string"), avro(page="string", age=("int", 0))):
        Registry(broker).register("typed-value", schema)
    for topic in ("real", "typed"):
        api.produce(
            api.create(topic, 2),
            {"value": {"page": "home"}, "headers": {"a": None}},
            {"keyBase64": "/w==", "value": None},
        )
    open_transaction(broker, "real", "real", [{"value": "open"}])
    mirrors.commit(broker, "real", "real", 0)
    mirrors.create(source, broker, "mirrored", name="real")
    api.call("PUT", "/users/real", password="real")
    api.post("/acls", permission="allow", principal="User:real", operation="read", type="topic", pattern="real")
    yield api
    assert broker.stop() == 0


def narrow(schema, name=None):
    """Leaves only meaningful values, and no unknown members or made-up cursors."""
    if "properties" in schema:
        schema["additionalProperties"] = False
        schema["properties"].pop("cursor", None)
        for each, member in schema["properties"].items():
            narrow(member, each)
    elif "items" in schema:
        narrow(schema["items"], name)
    elif name in MEANINGFUL:
        schema["enum"] = MEANINGFUL[name]


def narrowed(method, path):
    description = copy.deepcopy(DESCRIPTION)
    operation = description["paths"][path][method.lower()]
    operation["parameters"] = [
        each for each in operation.get("parameters", []) if each.get("name") not in ("cursor", "Last-Event-ID")
    ]
    for parameter in operation["parameters"]:
        narrow(parameter.get("schema", {}), parameter.get("name"))
    if "requestBody" in operation:
        components = description["components"]["schemas"]
        for schema in (
            operation["requestBody"]["content"]["application/json"]["schema"],
            *map(components.get, ("NewRecord", "Position", "Acl")),
        ):
            narrow(schema)
    return description


def is_within_limit(url):
    """Beyond the limit in docs/use/HTTP-API.md, the HTTP server refuses a request before the API sees it."""
    parameter_count = url.count("&") + 1
    return len(url) + parameter_count * BYTES_FOR_EACH_PARAMETER <= MAXIMUM_URL_BYTES


@pytest.mark.parametrize("operation", OPERATIONS)
def test_generated_requests(schemathesis, api, operation):
    import hypothesis
    import requests
    from schemathesis.specs.openapi import checks

    method, path = OPERATIONS[operation]
    statuses, session = [], requests.Session()
    session.trust_env = False

    def check(case):
        # Thousands of partitions would only take time.
        if isinstance(case.body, dict) and case.body.get("partitions") in range(9, 10_001):
            case.body["partitions"] = 8
        arguments = case.as_transport_kwargs(f"{api.url}/api/v1")
        request = requests.Request(url=arguments["url"], params=arguments["params"]).prepare()
        # Hypothesis generates another example in place of this one.
        hypothesis.assume(is_within_limit(request.url))
        with session.request(**arguments, stream=True, timeout=120) as response:
            statuses.append(response.status_code)
            if response.headers.get("Content-Type") != "text/event-stream":
                case.validate_response(
                    response,
                    checks=[
                        schemathesis.checks.not_a_server_error,
                        checks.content_type_conformance,
                        checks.response_schema_conformance,
                    ],
                )

    settings = hypothesis.settings(
        max_examples=EXAMPLES, deadline=None, database=None, suppress_health_check=list(hypothesis.HealthCheck)
    )
    valid, invalid = schemathesis.GenerationMode.POSITIVE, schemathesis.GenerationMode.NEGATIVE
    for description, mode in [(narrowed(method, path), valid), (narrowed(method, path), invalid), (DESCRIPTION, valid)]:
        described = schemathesis.openapi.from_dict(description | {"security": []})[path][method]
        if mode is valid or described.body or described.query:
            hypothesis.seed(SEED)(settings(hypothesis.given(described.as_strategy(generation_mode=mode))(check)))()
    print(operation, {status: statuses.count(status) for status in sorted(set(statuses))})
