"""The rules for topics (docs/operate/TOPIC-RULES.md), as clients meet them.

TopicPolicyTests.swift has the single decisions.
"""

import json

import pytest
from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
)

from testkit import http_api, mirrors, pages, queues, raw
from testkit.authorization_scenarios import join_streams
from testkit.brokers import StartFailed
from testkit.cli import Terminal, call, run
from testkit.clusters import Cluster
from testkit.raw import Raw
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
DAY = 86_400_000


def rules(**values):
    return {f"martlet.topic.policy.{name.replace('_', '.')}": value for name, value in values.items()}


def refusal(futures):
    """The message of the POLICY_VIOLATION with which the one future of an admin client's call has to fail."""
    (future,) = futures.values()
    with pytest.raises(KafkaException) as failure:
        future.result(60)
    error = failure.value.args[0]
    assert error.code() == KafkaError.POLICY_VIOLATION
    return error.str()


def metadata_error(broker, topic):
    response = Raw(broker).call("Metadata", 12, topics=[{"name": topic}], allowAutoTopicCreation=True)
    return response["topics"][0]["errorCode"]


def test_no_number_of_our_own_is_listed_as_null(make_broker):
    """esque 0.6.0 converts each setting whose name ends in `bytes`, and fails at null."""
    broker = make_broker(settings=rules(max_partitions=4) | {"node.id": 1}).start()
    numeric_types = (3, 4, 5, 6)

    def own_numbers(names):
        resource = {"resourceType": 4, "resourceName": "1", "configurationKeys": names}
        rows = Raw(broker).call("DescribeConfigs", 4, resources=[resource])["results"][0]["configs"]
        own = [row for row in rows if row["name"].startswith("martlet.")]
        return {row["name"]: row["value"] for row in own if row["configType"] in numeric_types}

    listed = own_numbers(None)
    assert None not in listed.values()
    assert listed["martlet.topic.policy.max.partitions"] == "4"
    unset = rules(max_retention_bytes=None)
    assert own_numbers(list(unset)) == unset


def test_each_request_gets_the_rule_in_words(make_broker):
    own = rules(name_pattern="shop[.].+", max_partitions=4, max_retention_ms=7 * DAY, undeletable_pattern=".*ledger")
    broker = make_broker(settings=http_api.SETTINGS | own | {"auto.create.topics.enable": "true"}).start()
    admin = AdminClient({"bootstrap.servers": broker.address})
    assert "the name must match shop[.].+" in refusal(admin.create_topics([NewTopic("ledger", 1)]))
    admin.create_topics([NewTopic("shop.ledger", 1)])["shop.ledger"].result(60)
    assert "must be at most 4, and would be 5" in refusal(admin.create_partitions([NewPartitions("shop.ledger", 5)]))
    forever = ConfigEntry("retention.ms", "-1", incremental_operation=AlterConfigOpType.SET)
    change = ConfigResource("topic", "shop.ledger", incremental_configs=[forever])
    assert "would be unlimited" in refusal(admin.incremental_alter_configs([change]))
    # librdkafka's version of DeleteTopics has no message.
    refusal(admin.delete_topics(["shop.ledger"]))
    assert "cannot be deleted" in run(broker, "topic", "delete", "shop.ledger", "--yes", status=1).stderr
    assert "the name must match" in http_api.problem(http_api.Api(broker).create, "orders")["detail"]

    assert metadata_error(broker, "orders") == KafkaError.POLICY_VIOLATION
    wait_until(lambda: "the name must match" in broker.log_text())
    wait_until(lambda: metadata_error(broker, "shop.orders") == 0)
    mirrors.commit(broker, "readers", "shop.orders", 0)
    assert {"__consumer_offsets", "orders"} & set(admin.list_topics(timeout=60).topics) == {"__consumer_offsets"}


def audited(path, change):
    """The messages of the audit's lines about a change."""
    lines = map(json.loads, path.read_text().split("\n")[:-1])
    return [line["message"] for line in lines if line.get("change", "").startswith(change)]


def test_a_trim_keeps_young_records_and_is_audited(make_broker, tmp_path):
    audit = tmp_path / "audit"
    settings = http_api.SETTINGS | rules(min_retention_ms=DAY) | {"martlet.audit.file": audit, "martlet.shards": 2}
    broker = make_broker(settings=settings).start()
    call(broker, "topic", "create", "t")
    producer = Producer({"bootstrap.servers": broker.address})
    for age in (3 * DAY, 2 * DAY, 0, 2 * DAY):
        producer.produce("t", b"x", timestamp=queues.now_ms() - age)
    assert producer.flush(60) == 0

    assert [raw.delete_records(broker, "t", offset) for offset in (-1, 3)] == [KafkaError.POLICY_VIOLATION] * 2
    problem = http_api.problem(http_api.Api(broker).call, "POST", "/topics/t/trim", all=True)
    assert "that at offset 2 of t-0 is younger (martlet.topic.policy.min.retention.ms)" in problem["detail"]
    assert mirrors.start(broker, "t") == 0
    assert raw.delete_records(broker, "t", 2) == 0
    broker.stop()
    assert audited(audit, "delete the records of t-0 before offset 3") == ["change requested", "refused"]
    assert audited(audit, "delete the records of t-0 before offset 2") == ["change requested", "changed"]


def test_a_mirror_follows_deletions_within_the_rules_and_audits_them(make_broker, tmp_path):
    audit = tmp_path / "audit"
    own = rules(min_retention_ms=DAY, undeletable_pattern="ledger") | {"martlet.audit.file": audit}
    source = make_broker("source", settings=mirrors.SETTINGS).start()
    target = make_broker("target", settings=mirrors.SETTINGS | own).start()
    producer = Producer({"bootstrap.servers": source.address})
    for topic in ("t", "ledger"):
        call(source, "topic", "create", topic)
        for age in (3 * DAY, 2 * DAY, 0, 2 * DAY):
            producer.produce(topic, b"x", timestamp=queues.now_ms() - age)
    assert producer.flush(60) == 0
    mirrors.create(source, target, "t", "ledger", "--follow-deletions")
    mirrors.wait_for_end([source], target)

    for topic in ("t", "ledger"):
        assert raw.delete_records(source, topic, 4) == 0
    for topic in ("t", "ledger"):
        wait_until(lambda: audited(audit, f"delete the records of {topic}-0 before offset 4") == ["refused"])
    wait_until(lambda: audited(audit, "delete the records of t-0 before offset 2") == ["change requested", "changed"])
    assert (mirrors.start(target, "t"), mirrors.start(target, "ledger")) == (2, 0)


def test_a_refused_trim_deletes_nothing_and_its_dry_run_says_so(make_broker):
    broker = make_broker(settings=rules(min_retention_ms=DAY)).start()
    call(broker, "topic", "create", "t", "--partitions", "2")
    producer = Producer({"bootstrap.servers": broker.address})
    for partition, age in enumerate((2 * DAY, 0)):
        producer.produce("t", b"x", partition=partition, timestamp=queues.now_ms() - age)
    assert producer.flush(60) == 0

    for mode in "--dry-run", "--yes":
        assert "t-1 is younger" in run(broker, "topic", "trim", "t", "--all", mode, status=1).stderr
    assert "would delete up to 1 record" in call(broker, "topic", "trim", "t", "--all", "--partition", "0", "--dry-run")
    assert mirrors.start(broker, "t") == 0


def test_a_trim_keeps_the_fewest_bytes_and_all_of_an_undeletable_topic(make_broker):
    broker = make_broker(settings=rules(min_retention_bytes=25_000, undeletable_pattern="ledger")).start()
    for topic in ("t", "ledger"):
        call(broker, "topic", "create", topic)
        for _ in range(10):
            raw.write(broker, topic, bytes(10_000))
    assert raw.delete_records(broker, "t", 8) == KafkaError.POLICY_VIOLATION
    assert raw.delete_records(broker, "t", 5) == 0
    assert raw.delete_records(broker, "ledger", 1) == KafkaError.POLICY_VIOLATION
    assert raw.delete_records(broker, "ledger", 0) == 0


def test_groups_keep_their_positions_in_an_undeletable_topic_and_deletions_are_audited(make_broker, tmp_path):
    audit = tmp_path / "audit"
    settings = queues.SETTINGS | rules(undeletable_pattern="kept") | {"martlet.audit.file": audit}
    broker = make_broker(settings=settings).start()
    for topic in ("kept", "free"):
        call(broker, "queue", "create", topic, "--group", f"{topic}-workers")
        mirrors.commit(broker, f"{topic}-readers", topic, 0)
    mirrors.commit(broker, "free-readers", "dlq.free", 0)
    for kind in ("readers", "workers"):
        for topic, status in (("kept", 1), ("free", 0)):
            group = f"{topic}-{kind}"
            for command in (["delete-offsets", group, "--topic", topic], ["delete", group]):
                done = run(broker, "group", *command, "--yes", status=status)
                assert ("undeletable.pattern" in done.stderr) == bool(status)
    assert http_api.problem(http_api.Api(broker).call, "DELETE", "/groups/kept-readers")
    assert mirrors.offsets(broker, "kept-readers")
    for topic, code in (("kept", KafkaError.POLICY_VIOLATION), ("dlq.kept", 0)):
        response = Raw(broker).call("DeleteShareGroupOffsets", 0, groupId="kept-workers", topics=[{"topicName": topic}])
        assert response["responses"][0]["errorCode"] == code
    broker.stop()
    assert audited(audit, "delete the offsets of group kept-workers in dlq.kept") == ["change requested", "changed"]
    for kind in ("readers", "workers"):
        assert set(audited(audit, f"delete the offsets of group kept-{kind} in kept")) == {"refused"}
        for change in (f"delete the offsets of group free-{kind} in free", f"delete group free-{kind}"):
            assert audited(audit, change) == ["change requested", "changed"]


def test_the_commands_of_the_page_work(broker, tmp_path):
    folder = pages.checkout(tmp_path / "checkout", broker)
    script = 'PATH="$PWD/.build/bin:$PATH"\n' + "\n".join(pages.shell_blocks("docs/operate/TOPIC-RULES.md"))
    pages.run_script(script, cwd=folder)
    (shown,) = [text for language, text in pages.code_blocks("docs/operate/TOPIC-RULES.md") if language == "text"]
    command, *lines = shown.splitlines()
    refused = run(broker, *command.split()[2:], status=1)
    assert " ".join(lines) in " ".join(refused.stderr.split())


@pytest.mark.parametrize("key", ["create.topic.policy.class.name", "alter.config.policy.class.name"])
def test_a_policy_class_refuses_the_start_and_names_the_settings(make_broker, key):
    with pytest.raises(StartFailed, match=r"martlet\.topic\.policy\.name\.pattern, .*\.undeletable\.pattern"):
        make_broker(settings={key: "com.example.Policy"}).start()


def test_the_rule_of_one_broker_holds_on_all(tmp_path):
    cluster = Cluster(tmp_path, {"default.replication.factor": 2}, size=2)
    cluster.brokers[1].settings |= rules(name_pattern="shop[.].+")
    with cluster:
        other = cluster.brokers[0]
        wait_until(lambda: "shop[.].+" in call(other, "config", "get", "--broker", "default"))
        wanted = {"name": "orders", "numPartitions": 1, "replicationFactor": 1}
        for broker in cluster.brokers:
            response = Raw(broker).call("CreateTopics", 7, topics=[wanted], timeoutMs=30_000)
            assert response["topics"][0]["errorCode"] == KafkaError.POLICY_VIOLATION


@pytest.mark.nightly
def test_a_mirror_that_may_not_get_its_sources_partitions_is_not_promoted(make_broker):
    source = make_broker("source", settings=mirrors.SETTINGS).start()
    target = make_broker("target", settings=mirrors.SETTINGS).start()
    call(target, "config", "set", "--broker", "default", "martlet.topic.policy.max.partitions=2")
    call(source, "topic", "create", "orders", "--partitions", "2")
    mirrors.create(source, target, "orders")
    call(source, "topic", "alter", "orders", "--partitions", "3")
    raw.write(source, "orders", b"tea", partition=2)
    wait_until(lambda: "must be at most 2" in run(target, "mirror", "status", "m").stdout)
    assert "only the source has this partition" in run(target, "mirror", "verify", "m").stdout
    with Terminal("mirror", "promote", "m", "--quiet", "0", "--bootstrap", target.address) as promotion:
        promotion.read_until("orders has 3 partitions at the source, but 2 here")
        call(target, "config", "unset", "--broker", "default", "martlet.topic.policy.max.partitions")
        assert promotion.process.wait(60) == 0
    assert b"tea" in mirrors.batches([target], "orders", partition=2)[0]


@pytest.mark.nightly
def test_a_mirror_that_may_not_get_its_sources_retention_is_not_promoted(make_broker):
    source = make_broker("source", settings=mirrors.SETTINGS).start()
    target = make_broker("target", settings=mirrors.SETTINGS).start()
    rule = "martlet.topic.policy.max.retention.ms"
    call(target, "config", "set", "--broker", "default", f"{rule}=604800000")
    call(source, "topic", "create", "orders")
    mirrors.create(source, target, "orders")
    call(source, "config", "set", "--topic", "orders", "retention.ms=-1")
    wait_until(lambda: "must be at most" in run(target, "mirror", "status", "m").stdout)
    with Terminal("mirror", "promote", "m", "--quiet", "0", "--bootstrap", target.address) as promotion:
        promotion.read_until("the settings of topic orders are not mirrored")
        call(target, "config", "unset", "--broker", "default", rule)
        assert promotion.process.wait(60) == 0
    assert "-1" in run(target, "config", "get", "--topic", "orders", "retention.ms").stdout


@pytest.mark.nightly
def test_a_mirror_that_may_not_create_a_topic_is_not_promoted(make_broker):
    source = make_broker("source", settings=mirrors.SETTINGS).start()
    target = make_broker("target", settings=mirrors.SETTINGS).start()
    rule = "martlet.topic.policy.name.pattern"
    call(target, "config", "set", "--broker", "default", f"{rule}=orders")
    call(source, "topic", "create", "orders")
    mirrors.create(source, target, "*")
    call(source, "topic", "create", "ledger")
    raw.write(source, "ledger", b"tea")
    with Terminal("mirror", "promote", "m", "--quiet", "0", "--bootstrap", target.address) as promotion:
        promotion.read_until("the rules for topics refuse ledger")
        call(target, "config", "unset", "--broker", "default", rule)
        assert promotion.process.wait(60) == 0
    assert b"tea" in mirrors.batches([target], "ledger")[0]


@pytest.mark.nightly
def test_a_dead_letter_waits_for_a_topic_that_the_rules_refuse(make_broker):
    broker = make_broker(settings=http_api.SETTINGS | {"auto.create.topics.enable": "false"}).start()
    queue = queues.Queue(broker)
    queue.call("topic", "delete", "dlq.jobs", "--yes")
    creation = "errors.deadletterqueue.auto.create.topics.enable=true"
    queue.call("config", "set", "--broker", "default", creation, "martlet.topic.policy.name.pattern=jobs")
    queue.add([0])
    queues.acknowledge(broker, reject=queues.take(broker, 1))
    wait_until(lambda: "the name must match jobs" in broker.log_text())
    queue.call("config", "set", "--broker", "default", "martlet.topic.policy.exempt.pattern=dlq[.].+")
    queue.await_end()
    assert queues.numbers(queue.letters()) == [0]


def test_a_streams_group_is_told_why_its_topic_is_missing(make_broker):
    broker = make_broker(settings=mirrors.SETTINGS | rules(name_pattern="orders")).start()
    call(broker, "topic", "create", "orders")
    connection = Raw(broker)
    connection.call("FindCoordinator", 4, coordinatorKeys=["sums"])
    join = join_streams("sums", "orders", stateChangelogTopics=[{"name": "sums-changelog"}])
    wait_until(lambda: "the name must match orders" in str(connection.call("StreamsGroupHeartbeat", 0, **join)))
