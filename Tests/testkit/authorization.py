"""Users with rules, a broker that enforces them, and its responses in a form in which two brokers can be compared."""

import collections
import contextlib
import enum
import functools
import re
import socket

from testkit import brokers, hostile, wire
from testkit.reserved_ports import reserve_ports
from testkit.transaction_protocol import Request
from testkit.waiting import wait_for_value

Resource = enum.IntEnum("Resource", "topic group cluster transaction token user", start=2)
Operation = enum.IntEnum(
    "Operation",
    "all read write create delete alter describe cluster_action describe_configs alter_configs idempotent_write "
    "create_tokens describe_tokens two_phase_commit",
    start=2,
)
ANY, MATCH, LITERAL, PREFIXED = 1, 2, 3, 4
DENY, ALLOW = 2, 3
CLUSTER = "kafka-cluster"
# The names of topics, groups, transactional ids and owners of tokens. Literal and prefixed rules are about the RULED
# ones. RULED and APART exist, the ABSENT ones never do, and the SPARE ones are made and removed by scenarios.
RULED, RULED_ABSENT, RULED_SPARE = "ruled", "ruled-absent", "ruled-spare"
APART, APART_ABSENT, APART_SPARE = "apart", "apart-absent", "apart-spare"
RULED_INVALID, RULED_CONSUMERS, APART_CONSUMERS = "ruled!", "ruled-consumers", "apart-consumers"
RULED_WORKERS, APART_WORKERS, RULED_STREAMS, APART_STREAMS = (
    "ruled-workers",
    "apart-workers",
    "ruled-streams",
    "apart-streams",
)
RULED_QUEUE = "ruled-queue"
OPERATIONS = {
    "topic": "all read write create delete alter describe describe_configs alter_configs",
    "group": "all read delete describe describe_configs alter_configs",
    "cluster": "all create delete alter describe cluster_action describe_configs alter_configs idempotent_write",
    "transaction": "all write describe two_phase_commit",
    "token": "all describe",
    "user": "all create_tokens describe_tokens",
}
KINDS = ("literal", "prefixed", "wildcard", "everybody", "host", "elsewhere")


def known(*key):
    """Stands in a request for something that the broker has made up."""
    return lambda stage: stage.known[key]


def rule(resource, operation, name=None, permission=ALLOW, pattern=LITERAL, **fields):
    """A row of CreateAcls; without a name it is about all resources of the type."""
    return {
        "resourceType": Resource[resource],
        "resourceName": name or (CLUSTER if resource == "cluster" else "*"),
        "resourcePatternType": pattern,
        "host": "*",
        "operation": Operation[operation],
        "permissionType": permission,
        **fields,
    }


def rule_filter(**fields):
    return {
        "resourceTypeFilter": ANY,
        "resourceNameFilter": None,
        "patternTypeFilter": ANY,
        "principalFilter": None,
        "hostFilter": None,
        "operation": ANY,
        "permissionType": ANY,
        **fields,
    }


def rules_of_kind(kind, resource, operation, permission, address):
    names = {
        "cluster": [CLUSTER],
        "token": [known("tokenId", RULED)],
        "user": [f"User:{RULED}"],
        "topic": [RULED, RULED_ABSENT, RULED_SPARE, RULED_INVALID],
        "group": [RULED, RULED_ABSENT, RULED_SPARE, RULED_CONSUMERS, RULED_WORKERS, RULED_STREAMS, RULED_QUEUE],
        "transaction": [RULED, RULED_ABSENT, RULED_SPARE],
    }[resource]
    fields = {
        "prefixed": {"pattern": PREFIXED},
        "host": {"host": address},
        "elsewhere": {"host": "192.0.2.1"},
        # Each user comes from an address of its own, which keeps this rule from the others.
        "everybody": {"principal": "User:*", "host": address},
    }.get(kind, {})
    names = {"prefixed": names[:1], "wildcard": [None]}.get(kind, names)
    return [rule(resource, operation, name, permission, **fields) for name in names]


User = collections.namedtuple(
    "User", "rules resource operation kind address", defaults=((), None, None, None, "127.0.0.1")
)


def make_users():
    """By name.

    `topic_read_allowed_host` may only read, by a rule for its host; `topic_read_denied_host` may do all but that.
    """

    def all_but(*resources):
        return [rule(each, "all") for each in OPERATIONS if each not in resources]

    users = {
        "nobody": User(),
        "almighty": User(all_but()),
        "super": User([rule(each, "all", None, DENY) for each in OPERATIONS]),
    }
    for resource, operations in OPERATIONS.items():
        # Rights on these can stand in for the one that is tried, and would hide what it does.
        others = ("cluster", "token", "user")
        background = [] if resource in others else all_but(resource, *others)
        strays = [rule(resource, each.name) for each in Operation if each.name not in operations.split()]
        users[f"{resource}_alone"] = User([rule(resource, "all")])
        users[f"{resource}_forbidden"] = User([*all_but(), rule(resource, "all", None, DENY)], resource)
        users[f"{resource}_unsaid"] = User(background, resource)
        users[f"{resource}_strays"] = User(background + strays, resource)
        for operation in operations.split():
            for kind in KINDS:
                for verdict, permission, rest in ("allowed", ALLOW, []), ("denied", DENY, [rule(resource, "all")]):
                    address = f"127.1.{len(users) // 200}.{len(users) % 200 + 1}"
                    rules = background + rest + rules_of_kind(kind, resource, operation, permission, address)
                    users[f"{resource}_{operation}_{verdict}_{kind}"] = User(rules, resource, operation, kind, address)
    return users


USERS = make_users()
# `admin` is a super user; `guest` and the owner of a token have no rules but those that a story gives them.
LOGINS = ["admin", "guest", RULED, *USERS]
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
PASSWORD = "not-a-secret"
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    # Kafka's broker and controller talk to each other without a login.
    "super.users": "User:admin;User:super;User:ANONYMOUS",
    "inter.broker.listener.name": "PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "delegation.token.secret.key": "only-for-this-test-and-not-a-secret",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": PLAIN
    + "".join(f' user_{name}="{PASSWORD}"' for name in LOGINS)
    + ";",
    "node.id": 1,
    "num.partitions": 1,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
    "group.streams.initial.rebalance.delay.ms": 0,
    "share.coordinator.state.topic.num.partitions": 1,
    **{
        f"group.{kind}.{key}.ms": value
        for kind in ("consumer", "share", "streams")
        for key, value in {"assignment.interval": 0, "session.timeout": 900_000, "max.session.timeout": 900_000}.items()
    },
}


@contextlib.contextmanager
def staged(kind, directory, settings=None):
    """A `Stage` on a running broker of this class."""
    inner, outer, controller = reserve_ports(3)
    listeners = f"PLAINTEXT://127.0.0.1:{inner},SASL_PLAINTEXT://127.0.0.1:{outer}"
    broker = kind(directory, SETTINGS | {"listeners": listeners, "advertised.listeners": listeners} | (settings or {}))
    if kind is brokers.Kafka:
        broker.settings |= {
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{controller}",
            "controller.quorum.append.linger.ms": 0,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "group.coordinator.append.linger.ms": 0,
            "share.coordinator.append.linger.ms": 0,
            "log.cleaner.dedupe.buffer.size": 2 << 20,
        }
        broker.port, broker.controller_port = inner, controller
        broker.write_configuration()
        # An optimizing compiler and a line for each refusal would take more time than the requests.
        logging = directory / "quiet.yaml"
        logging.write_text(
            brokers.LOGGING.replace("level: INFO", "level: FATAL").replace(
                "org.apache.kafka.common.config, level: WARN", "kafka.server.KafkaRaftServer, level: INFO"
            )
        )
        broker.prefix = [
            "env",
            f"KAFKA_LOG4J={logging}",
            "KAFKA_OPTS=-XX:TieredStopAtLevel=1 -XX:-UseG1GC -XX:+UseSerialGC",
        ]
    else:
        # Many users send the requests of one transaction, each on its own connection.
        broker.settings |= {
            "martlet.sasl.plain.without.tls": "true",
            "martlet.transaction.connection.fencing.enable": "false",
        }
    with broker, contextlib.closing(Stage(broker)) as stage:
        broker.port = outer
        yield stage


class Login(hostile.Peer):
    def __init__(self, broker, name):
        self.socket = socket.create_connection((broker.host, broker.port), 60, (USERS.get(name, User()).address, 0))
        Request("SaslHandshake", 1, mechanism="PLAIN").done(self)
        Request("SaslAuthenticate", 2, authBytes=f"\0{name}\0{PASSWORD}").done(self)


# Fields in which a broker is free.
IGNORED = {
    "throttleTimeMs",
    "leaderEpoch",
    "groupEpoch",
    "assignmentEpoch",
    "coordinatorEpoch",
    "heartbeatIntervalMs",
    "logAppendTimeMs",
    "lastFetchTimestamp",
    "lastCaughtUpTimestamp",
}
# Fields of which only counts whether they are given away.
TOLD_IF_NOT_NEGATIVE = {
    "baseOffset",
    "producerId",
    "producerEpoch",
    "lastTimestamp",
    "totalBytes",
    "usableBytes",
    "partitionSize",
}
TOLD_IF_POSITIVE = {
    "port",
    "sessionId",
    "memberEpoch",
    "transactionStartTimeMs",
    "issueTimestamp",
    "issueTimestampMs",
    "expiryTimestamp",
    "expiryTimestampMs",
    "maxTimestamp",
    "maxTimestampMs",
}
TOLD_IF_NOT_EMPTY = {
    "records",
    "clusterId",
    "logDir",
    "memberId",
    "leader",
    "tokenId",
    "hmac",
    "configs",
    "apiKeys",
    "currentVoters",
    "nodes",
}


def comparable(value, asked, topics, name=""):
    """Rows are sorted, ids become the names in `topics`.

    Of an error's text the names are left that the frame `asked` does not have.
    """
    if name in TOLD_IF_NOT_NEGATIVE:
        return value >= 0
    if name in TOLD_IF_POSITIVE:
        return value > 0
    if name in TOLD_IF_NOT_EMPTY:
        return bool(value)
    if name == "topicId":
        return topics.get(value, any(value))
    if name in ("errorMessage", "acknowledgeErrorMessage", "statusDetail"):
        return sorted({each for each in re.findall(f"{RULED}|{APART}", value or "") if each.encode() not in asked})
    if isinstance(value, dict):
        return {key: comparable(each, asked, topics, key) for key, each in value.items() if key not in IGNORED}
    if isinstance(value, list):
        # Only Kafka has this topic.
        rows = [each for each in value if not (isinstance(each, dict) and "__share_group_state" in each.values())]
        return sorted((comparable(each, asked, topics) for each in rows), key=row_order)
    return value


def row_order(row):
    """By names first, so that a row keeps its place when its error is another."""
    return [each for each in row.values() if isinstance(each, str)] if isinstance(row, dict) else [], repr(row)


# Most users get the same few responses.
parse = functools.lru_cache(wire.parse)


class Stage:
    """A broker, the connections of its users, and what it has made up: ids of topics, members, producers and tokens."""

    def __init__(self, broker):
        self.broker, self.logins, self.known, self.topics, self.marks = broker, {}, {}, {}, 0

    def close(self):
        for each in self.logins.values():
            each.close()

    def login(self, user):
        if user not in self.logins:
            self.logins[user] = Login(self.broker, user)
        return self.logins[user]

    def filled(self, value):
        if isinstance(value, dict):
            return {name: self.filled(each) for name, each in value.items()}
        if isinstance(value, list):
            return [self.filled(each) for each in value]
        return value(self) if callable(value) else value

    def request(self, api, version, **values):
        return Request(api, version, **self.filled(values))

    def call(self, user, request):
        login = self.login(user)
        login.send(request.frame)
        content = login.read_response()
        if content is None:
            self.logins.pop(user).close()
            return {"closed": True}
        response = parse(request.api, request.version, content)
        if request.api == "CreateTopics":
            made = {row["topicId"]: row["name"] for row in response["topics"] if any(row.get("topicId", b""))}
            self.topics |= made
            self.known |= {("topicId", name): each for each, name in made.items()}
        return response

    def observe(self, user, api, version, **values):
        return self.outcome(user, self.request(api, version, **values))

    def outcome(self, user, request):
        return comparable(self.call(user, request), request.frame, self.topics)

    def arrange(self, api, version, **values):
        """The response to a request of the administrator, which has to succeed."""
        return self.request(api, version, **values).done(self.login("admin"))

    def until(self, condition, user, api, version, **values):
        """The first response that meets the condition."""
        return wait_for_value(
            lambda: self.call(user, self.request(api, version, **values)), condition, seconds=30, interval=0.002
        )

    def settle(self):
        """Kafka responds to a change before it applies it.

        Once a second change shows, all its parts have applied the first.
        """
        self.marks += 1
        principal = f"Mark:{self.marks}"
        self.arrange("CreateAcls", 3, creations=[rule("token", "describe", "mark", principal=principal)])
        self.until(
            lambda response: response["resources"], "admin", "DescribeAcls", 3, **rule_filter(principalFilter=principal)
        )

    def grant(self, **rules):
        """Adds the rules of these users."""
        rows = [{"principal": f"User:{user}", **each} for user, own in rules.items() for each in own]
        for start in range(0, len(rows), 500):
            self.arrange("CreateAcls", 3, creations=rows[start : start + 500])
        self.settle()

    def let_guest(self, *rules):
        """Replaces the rules of `guest`."""
        self.arrange("DeleteAcls", 3, filters=[rule_filter(principalFilter="User:guest")])
        self.grant(guest=rules)
