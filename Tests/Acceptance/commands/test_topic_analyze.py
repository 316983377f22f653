"""`martlet topic analyze`, and the same figures by the HTTP API."""

import pytest

from testkit import brokers
from testkit.cli import Commands
from testkit.http_api import SETTINGS, Api, open_transaction, problem, producer, refusal
from testkit.selection import need
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
# Partition 0 has 300 records of one key, partition 1 has 100 records with keys of their own, and partition 2 is empty.
SKEWED = [{"key": "hot", "value": "x" * 10, "partition": 0}] * 300
SKEWED += [{"key": f"k{n:02}", "value": "x" * 50, "partition": 1} for n in range(100)]


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    with brokers.Martlet(tmp_path_factory.mktemp("martlet"), SETTINGS) as broker:
        yield Commands(broker)


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    need("KAFKA_HOME")
    with brokers.Kafka(tmp_path_factory.mktemp("kafka"), {}) as broker:
        yield Commands(broker)


@pytest.fixture(scope="module", params=["own", pytest.param("kafka", marks=pytest.mark.nightly)])
def cli(request):
    return request.getfixturevalue(request.param)


def test_keys_sizes_and_skew_are_counted(cli):
    binary_tombstones = [{"keyBase64": "/wA=", "value": None, "partition": 1}] * 2
    topic = cli.topic(*SKEWED, *binary_tombstones, {"value": "", "partition": 1})
    (analysis,) = cli.objects(f"topic analyze {topic}")
    assert (analysis["records"], analysis["nullKeys"], analysis["tombstones"]) == (403, 1, 2)
    assert [(each["records"], each["bytes"]) for each in analysis["partitions"]] == [(300, 3900), (103, 5304), (0, 0)]
    keys = analysis["keys"]
    assert (keys["distinct"], keys["distinctIsExact"], keys["othersAtMost"]) == (102, True, 1)
    frequent = [(each.get("key") or each["keyBase64"], each["records"], each["partition"]) for each in keys["frequent"]]
    assert frequent == [("hot", 300, 0), ("/wA=", 2, 1)]
    assert analysis["sizes"]["value"] == {"min": 0, "mean": 20, "p50": 10, "p90": 50, "p99": 50, "max": 50}
    text = cli.run(f"topic analyze {topic}").stdout
    for expected in ("the whole of 3 partitions", "partition 0 has 74.4 % of them", "Partition 2 is empty", "0xff00"):
        assert expected in text
    (as_numbers,) = cli.objects(f"topic analyze {topic} --key-format short")
    assert [each["key"] for each in as_numbers["keys"]["frequent"]] == ["hot", -256]


def test_a_sample_is_the_newest_part_and_keeps_the_skew(cli):
    topic = cli.topic(*SKEWED)
    (analysis,) = cli.objects(f"topic analyze {topic} --sample 100")
    ranges = [(each["from"], each["to"], each["recordShare"]) for each in analysis["partitions"]]
    assert ranges == [(225, 300, 0.75), (75, 100, 0.25), (0, 0, 0)]
    assert "the newest 25.0 % of each partition. --all" in cli.run(f"topic analyze {topic} --sample 100").stdout
    assert cli.objects(f"topic analyze {topic} --all --partition 1")[0]["records"] == 100


def test_an_empty_topic_a_missing_one_and_wrong_options(own):
    topic = own.topic()
    assert own.run(f"topic analyze {topic}").stdout.startswith("Read 0 records")
    assert Api(own.broker).post(f"/topics/{topic}/analysis")["sizes"]["record"] is None
    own.run("topic analyze missing", status=1)
    own.run(f"topic analyze {topic} --all --sample 5", status=2)
    own.run(f"topic analyze {topic} --sample 0", status=2)


def test_records_behind_an_open_transaction_are_reported(own):
    topic = Api(own.broker).create("held")
    transaction = open_transaction(own.broker, "analysis", topic, [{"value": "undecided"}] * 2)
    assert "An open transaction holds back up to 2 records." in own.run(f"topic analyze {topic}").stdout
    transaction.abort_transaction(60)


@pytest.mark.nightly
def test_the_steps_of_the_http_api_add_up_to_the_commands_result(own):
    api = Api(own.broker)
    topic = api.create("steps")
    path = f"/topics/{topic}/analysis"
    writer = producer(own.broker)
    # The topic grows until its analysis takes several steps, however fast this machine is.
    count = 50_000
    steps = []
    while len(steps) < 2:
        for n in range(count):
            writer.produce(topic, key=str(n if n % 3 else 0), value=b"v")
            if n % 50_000 == 0:
                writer.flush(60)
        assert writer.flush(60) == 0
        steps = list(api.steps("POST", path, all=True))
        count *= 2
    assert steps[-1] == own.objects(f"topic analyze {topic} --all")[0] | {"cursor": None}
    assert "so far" in steps[0]["coverage"]["summary"]

    cursor = steps[0]["cursor"]
    assert refusal(api.post, f"/topics/{topic}/search", cursor=cursor) == 400
    assert "not valid" in problem(api.post, path, cursor=cursor[:-8])["detail"]
    assert refusal(api.post, path, cursor=cursor) == 400
    assert refusal(api.post, f"/topics/{api.create('another')}/analysis", all=True, cursor=cursor) == 400
    api.delete(f"/topics/{topic}")
    api.create(topic)
    wait_until(lambda: refusal(api.post, path, all=True, cursor=cursor) == 410)
