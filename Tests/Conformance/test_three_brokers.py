"""The same raw requests at three brokers of Martlet and at three of Apache Kafka: at a partition's leader, at its
follower, at a broker without it, and while a broker is stopped.

The responses are the same, except as accepted-in-a-cluster.txt says.

With REFERENCE=1 Kafka is compared with a second Kafka, which shows that the responses do not depend on chance.
"""

import re

import pytest

from Conformance import compare, compatibility, schema
from Conformance.cluster import Session, kafka_cluster, martlet_cluster
from Conformance.cluster_scenarios import SCENARIOS, prepare
from testkit import brokers
from testkit.selection import need

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(900)]
# They name no partition, broker, group or transaction. DescribeQuorum is about Kafka's controllers.
NOT_ASKED = {
    "ApiVersions",
    "SaslHandshake",
    "SaslAuthenticate",
    "DescribeAcls",
    "CreateAcls",
    "DeleteAcls",
    "CreateDelegationToken",
    "RenewDelegationToken",
    "ExpireDelegationToken",
    "DescribeDelegationToken",
    "DescribeClientQuotas",
    "GetTelemetrySubscriptions",
    "PushTelemetry",
    "UpdateFeatures",
    "DescribeQuorum",
}


def play_all(cluster, directory):
    need("KAFKA_HOME")
    with cluster(directory) as nodes:
        session = Session(nodes)
        session.served = [row["ApiKey"] for row in session.call(1, "ApiVersions", 0, {})["ApiKeys"]]
        prepare(session)
        for scenario in SCENARIOS:
            session.play(scenario)
    return session


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    return play_all(kafka_cluster, tmp_path_factory.mktemp("kafka"))


@pytest.fixture(scope="module")
def martlet(tmp_path_factory):
    cluster = kafka_cluster if brokers.REFERENCE else martlet_cluster
    return play_all(cluster, tmp_path_factory.mktemp("martlet"))


def differences(expected, found):
    """For each: the step with the path in its response, and both values."""
    outcomes = (
        {"steps": [{"step": step, "result": result} for step, result in steps.items()]} for steps in (expected, found)
    )
    for path, ours, theirs in ((path, got, wanted) for path, wanted, got in compare.compare(*outcomes)):
        yield path, f"{compare.show(ours, path)}, Kafka's {compare.show(theirs, path)}"


@pytest.mark.parametrize("name", [scenario.__name__ for scenario in SCENARIOS])
def test_responses_are_those_of_kafka(kafka, martlet, name):
    rows = [] if brokers.REFERENCE else compatibility.differences(compatibility.ACCEPTED_IN_A_CLUSTER.read_text())
    accepted = {".*".join(map(re.escape, part.split("*"))) for scenario, part, _ in rows if scenario == name}
    used, unexpected = set(), []
    for path, values in differences(kafka.responses[name], martlet.responses[name]):
        matching = {pattern for pattern in accepted if re.search(pattern, path)}
        used |= matching
        if not matching:
            unexpected.append(f"{path} is {values}")
    if unexpected:
        pytest.fail("\n".join(unexpected), pytrace=False)
    assert used == accepted, "an accepted difference is none any more"


@pytest.mark.martlet
def test_every_api_that_is_served_is_asked(martlet):
    asked = {step.split()[0] for steps in martlet.responses.values() for step in steps}
    # Kafka 4.3 has nothing to compare the APIs 93 and 94 with.
    assert {schema.codec().api_names[key] for key in martlet.served if key not in (93, 94)} - asked == NOT_ASKED
