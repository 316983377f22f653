"""Whose permissions and quotas cover the dead letters that a broker writes."""

import itertools
import json

import pytest

from testkit import queues, sasl
from testkit.http_api import Api, column, refusal
from testkit.sasl import PASSWORD
from testkit.secured import AUTHORIZER, Secured
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
nightly = pytest.mark.nightly
NUMBERS = itertools.count()
SETTINGS = queues.SETTINGS | {"martlet.shards": 3, "errors.deadletterqueue.auto.create.topics.enable": "true"}
# It is longer than the retention, so every record dies without a delivery.
IMPOSSIBLE_DELAY = "martlet.share.delay.ms=60d"
NO_WORKER = "no worker that may read topic"
UNDELIVERABLE = {"value": "undeliverable", "headers": [{"key": queues.DELIVER_AT, "value": "never"}]}


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """It has the queue `early`, which was made before the broker was secured."""
    with Secured(tmp_path_factory.mktemp("secured"), SETTINGS, ["PLAINTEXT"]) as broker:
        Api(broker).call("PUT", "/users/admin", password=PASSWORD)
        delays = "--config=martlet.share.delay.max.ms=1000"
        broker.call("queue", "create", "early", delays, client=broker.client("PLAINTEXT"))
        assert broker.stop() == 0
        broker.protocols = ["SASL_PLAINTEXT"]
        broker.settings |= AUTHORIZER | {"sasl.enabled.mechanisms": sasl.SHA256}
        yield broker.start()


class Team:
    """A user, a topic and a group with one name. The user may do all that a queue of that name needs."""

    def __init__(self, broker, name=None):
        self.broker = broker
        self.name = name or f"team{next(NUMBERS)}"
        self.dlq = f"dlq.{self.name}"
        self.admin = Api(broker).basic("admin")
        self.api = Api(broker).basic(self.name)
        self.admin.call("PUT", f"/users/{self.name}", password=PASSWORD)
        self.admin.post("/acls", **self.rule("all", self.name) | {"type": "group"})
        self.grant("read", self.name)
        self.grant("read", self.dlq)
        self.grant("write", self.dlq)

    def rule(self, operation, topic):
        principal = f"User:{self.name}"
        return {
            "permission": "allow",
            "principal": principal,
            "operation": operation,
            "type": "topic",
            "pattern": topic,
        }

    def grant(self, operation, topic):
        self.admin.post("/acls", **self.rule(operation, topic))

    def revoke(self, operation, topic):
        self.admin.delete("/acls", **self.rule(operation, topic))

    def call(self, *arguments, user="admin"):
        login = self.broker.client("SASL_PLAINTEXT", user) | {"sasl.mechanism": sasl.SHA256, "sasl.password": PASSWORD}
        return self.broker.call(*arguments, client=login)

    def set(self, *settings, user="admin"):
        self.call("config", "set", "--group", self.name, *settings, user=user)

    def name_dead_letter_topic(self, user):
        self.set(f"errors.deadletterqueue.topic.name={self.dlq}", user=user)

    def reject(self, *values, topic=None, api=None):
        """Adds jobs, and has a worker reject them."""
        topic = topic or self.name
        api = api or self.admin
        self.admin.produce(topic, *values)
        jobs = api.post(f"/topics/{topic}/jobs", group=self.name, limit=len(values), waitMs=20_000)["records"]
        assert len(jobs) == len(values)
        api.post(f"/topics/{topic}/acknowledgements", reject=column(jobs, "receipt"))

    def fetch_nothing(self, api):
        """Makes a user the queue's running worker."""
        assert api.post(f"/topics/{self.name}/jobs", group=self.name, waitMs=100)["records"] == []

    def set_quota(self, rate):
        entity = [{"entityType": "user", "entityName": self.name}]
        entry = {"entity": entity, "ops": [{"key": "producer_byte_rate", "value": rate}]}
        sasl.Peer(self.broker).scram("admin").call("AlterClientQuotas", 0, entries=[entry])

    def await_problem(self, text):
        wait_until(lambda: text in json.dumps(self.admin.get(f"/groups/{self.name}")))

    def letters(self):
        return sorted(column(self.admin.read(self.dlq), "value"))

    def await_letters(self, *values):
        wait_until(lambda: self.letters() == sorted(values))


def team_with_queue(broker):
    team = Team(broker)
    team.admin.post("/queues", queue=team.name)
    return team


@pytest.fixture
def team(shared, request):
    request.node.brokers = [shared]
    return team_with_queue(shared)


@pytest.mark.parametrize("operation", ["read", pytest.param("write", marks=nightly)])
def test_letters_wait_while_an_author_lacks_a_permission(team, operation):
    topic = team.name if operation == "read" else team.dlq
    team.name_dead_letter_topic(team.name)
    team.revoke(operation, topic)
    team.reject("secret")
    problem = f"User:{team.name} may not {operation}"
    team.await_problem(problem)
    assert problem in team.call("group", "describe", team.name)
    assert team.letters() == []
    team.grant(operation, topic)
    team.await_letters("secret")


def test_the_creation_of_a_queue_warns_if_its_letters_would_wait(shared):
    team = Team(shared)
    for operation, topic in itertools.product(["create", "describe-configs"], [team.name, team.dlq]):
        team.grant(operation, topic)
    team.revoke("write", team.dlq)
    assert f"until you may write to topic {team.dlq}" in team.api.post("/queues", queue=team.name)["warning"]
    assert "warning" not in team.admin.post("/queues", queue=f"{team.name}-other")


@nightly
def test_a_user_does_not_borrow_the_permissions_of_another_author(team):
    team.revoke("read", team.name)
    team.set(IMPOSSIBLE_DELAY, user=team.name)
    team.set("share.delivery.count.limit=3")
    team.admin.produce(team.name, "secret")
    team.await_problem("is the author of martlet.share.delay.ms")
    assert team.letters() == []
    team.grant("read", team.name)
    team.fetch_nothing(team.api)
    team.await_letters("secret")


@nightly
def test_an_administrators_delay_copies_nothing_for_a_former_reader(team):
    team.set(IMPOSSIBLE_DELAY)
    team.revoke("read", team.name)
    team.admin.produce(team.name, "secret")
    team.await_problem(NO_WORKER)
    assert team.letters() == []
    team.fetch_nothing(team.admin)
    team.await_letters("secret")


@nightly
def test_a_denial_counts_for_a_user_who_reads_the_letters_by_a_wider_rule(team):
    team.set(IMPOSSIBLE_DELAY)
    for topic in (team.name, team.dlq):
        team.revoke("read", topic)
        team.admin.post("/acls", **team.rule("read", topic) | {"principal": "User:*", "host": "127.0.0.1"})
    team.admin.post("/acls", **team.rule("read", team.name) | {"permission": "deny"})
    team.admin.produce(team.name, "secret")
    team.await_problem(NO_WORKER)
    assert team.letters() == []
    team.fetch_nothing(team.admin)
    team.await_letters("secret")


def test_a_long_client_id_is_not_stored_with_an_author(team):
    peer = sasl.Peer(team.broker).scram(team.name)
    # With all of this id, the author would be longer than a setting may be.
    peer.client_id = "x" * 32_767
    setting = {"name": "share.delivery.count.limit", "value": "3"}
    group = {"resourceType": 32, "resourceName": team.name, "configs": [setting]}
    (response,) = peer.call("IncrementalAlterConfigs", 1, resources=[group])["responses"]
    assert response["errorCode"] == 0


@nightly
def test_another_user_takes_over_from_a_deleted_author(team):
    team.name_dead_letter_topic(team.name)
    team.admin.delete(f"/users/{team.name}")
    team.reject("job")
    team.await_problem(f"User:{team.name} was deleted")
    team.name_dead_letter_topic("admin")
    team.await_letters("job")


@nightly
def test_a_missing_topic_is_created_only_if_the_authors_may(team):
    team.name_dead_letter_topic(team.name)
    team.call("topic", "delete", team.dlq, "--yes")
    team.reject("job")
    team.await_problem(f"may not create topic {team.dlq}")
    assert team.dlq not in team.call("topic", "list").split()
    team.grant("create", team.dlq)
    wait_until(lambda: team.dlq in team.call("topic", "list").split())
    team.await_letters("job")


@nightly
@pytest.mark.parametrize("role", ["author", "worker"])
def test_letters_count_against_the_quota_of_their_user(team, role):
    jobs = [letter * 5_000 for letter in "abc"]
    team.name_dead_letter_topic(team.name if role == "author" else "admin")
    team.set_quota(10.0)
    team.reject(*jobs, api=team.api if role == "worker" else team.admin)
    team.await_problem(f"User:{team.name} has used up the quota producer_byte_rate")
    assert team.letters() == jobs[:1]
    team.set_quota(1e9)
    team.await_letters(*jobs)


@nightly
def test_a_reset_causes_no_letters_outside_of_the_quota(team):
    jobs = [letter * 5_000 for letter in "abc"]
    team.set("martlet.share.delay.max.ms=1000")
    team.set_quota(10.0)
    team.admin.produce(team.name, *[UNDELIVERABLE | {"value": job} for job in jobs])
    team.call("group", "reset-offsets", team.name, "--all-topics", "--to-earliest", "--execute", user=team.name)
    team.await_problem(NO_WORKER)
    assert team.letters() == []
    team.fetch_nothing(team.api)
    team.await_problem(f"User:{team.name} has used up the quota producer_byte_rate")
    assert team.letters() == jobs[:1]


def test_a_job_that_is_deleted_before_its_letter_is_counted(team):
    team.name_dead_letter_topic(team.name)
    team.revoke("write", team.dlq)
    team.reject("job")
    team.await_problem("may not write")
    team.call("topic", "trim", team.name, "--all", "--yes")
    team.grant("write", team.dlq)
    team.await_letters(None)
    wait_until(lambda: "has deleted up to 1 record" in team.call("group", "describe", team.name))


@nightly
def test_a_letter_causes_another_only_by_way_of_a_worker(shared, team):
    source = team_with_queue(shared).dlq
    team.set("martlet.share.delay.max.ms=1000")
    team.admin.produce(source, UNDELIVERABLE)
    team.reject("rejected", topic=source)
    team.await_letters("rejected")
    team.await_problem(f"{source} is a dead-letter topic itself")
    team.call("config", "set", "--topic", source, f"{queues.TAKES_LETTERS}=false")
    team.await_letters("rejected", "undeliverable")


@nightly
def test_a_queue_without_authors_depends_on_its_workers(shared):
    team = Team(shared, "early")
    team.reject("rejected", api=team.api)
    team.await_letters("rejected")
    team.revoke("read", team.name)
    team.admin.produce(team.name, UNDELIVERABLE)
    team.await_problem(NO_WORKER)
    assert team.letters() == ["rejected"]
    team.grant("read", team.name)
    team.reject("later", api=team.api)
    team.await_letters("rejected", "undeliverable", "later")


def test_a_group_without_settings_needs_no_permission_for_its_letters_and_reveals_no_job(shared):
    team = Team(shared)
    team.admin.create(team.name)
    team.set("share.auto.offset.reset=earliest", "share.delivery.count.limit=2", user=team.name)
    team.set("errors.deadletterqueue.copy.record.enable=true", user=team.name)
    team.reject({"value": "secret"}, api=team.api)
    route = f"/groups/{team.name}/dead-letters"
    letters = wait_until(lambda: team.api.get(route)["letters"])
    assert column(letters, "value") == [None]
    stranger = Team(shared)
    assert refusal(stranger.api.get, route) == 403
    assert refusal(stranger.api.get, f"/topics/__share_dlq.{team.name}/records") == 403
