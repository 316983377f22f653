"""What takes several requests, or rules that change. A story yields its steps: a name, and the broker's response."""

from testkit.authorization import (
    ALLOW,
    ANY,
    APART,
    CLUSTER,
    DENY,
    LITERAL,
    MATCH,
    PREFIXED,
    RULED,
    Operation,
    Resource,
    comparable,
    known,
    rule,
    rule_filter,
)
from testkit.authorization_scenarios import (
    BITS,
    EXISTING,
    LONG,
    await_assignment,
    create,
    fetch,
    join_streams,
    named,
    owner,
    produce,
    share_request,
    start_offsets,
    subscribe,
)
from testkit.transaction_protocol import errors

TOPIC_AUTHORIZATION_FAILED = 29


def fetch_session(stage):
    both = [rule("topic", "read", name) for name in EXISTING]
    for version in 12, 18:
        session = 0
        steps = {
            "opened with one": both[:1],
            "granted": both,
            "revoked": both[1:],
            "still revoked": both[1:],
            "again": both,
        }
        for epoch, (step, rules) in enumerate(steps.items()):
            stage.let_guest(*rules)
            request = stage.request(
                "Fetch", version, sessionId=session, sessionEpoch=epoch, topics=[] if epoch else fetch(EXISTING)
            )
            response = stage.call("guest", request)
            session = response["sessionId"]
            yield f"v{version} {step}", comparable(response, request.frame, stage.topics)
        yield (
            f"v{version} of another user",
            stage.observe("nobody", "Fetch", version, sessionId=session, sessionEpoch=len(steps)),
        )


def share_session(stage):
    """A member acquires the first record and loses its right.

    That it can accept the record in the end shows that it still held it.
    """

    def request(epoch, **partition):
        return share_request("session", epoch, [RULED], **partition) | {
            "maxRecords": 1,
            "batchSize": 1,
            "maxWaitMs": 30_000,
            "shareAcquireMode": 1,
        }

    rights = [rule("group", "read"), rule("topic", "read")]
    accept, release = ({"acknowledgementBatches": [{"acknowledgeTypes": [kind]}]} for kind in (1, 2))
    stage.arrange("AlterShareGroupOffsets", 0, **start_offsets("session"))
    stage.let_guest(*rights)
    yield "opened", stage.observe("guest", "ShareFetch", 2, **request(0))
    stage.let_guest(rights[0])
    yield "fetch when revoked", stage.observe("guest", "ShareFetch", 2, **request(1) | {"topics": []})
    yield "fetch and release when revoked", stage.observe("guest", "ShareFetch", 2, **request(2, **release))
    yield "release when revoked", stage.observe("guest", "ShareAcknowledge", 2, **request(3, **release))
    stage.let_guest(*rights)
    yield "accept", stage.observe("guest", "ShareAcknowledge", 2, **request(4, **accept))


def internal_topics_of_streams(stage):
    steps = {
        "log-write": rule("topic", "write"),
        "log-topic": rule("topic", "create"),
        "log-cluster": rule("cluster", "create"),
    }
    for name, right in steps.items():
        stage.let_guest(rule("group", "read"), rule("topic", "describe"), right)
        yield (
            name,
            stage.observe(
                "guest", "StreamsGroupHeartbeat", 0, **join_streams(name, RULED, stateChangelogTopics=named([name]))
            ),
        )
        if right["operation"] == Operation.create:
            stage.until(lambda response: not errors(response), "admin", "Metadata", 12, topics=named([name]))
    yield "made", stage.observe("admin", "Metadata", 12, topics=named(steps))


def produce_without_acknowledgement(stage):
    for user in "almighty", "nobody":
        with stage.login(user) as login:
            login.send(
                stage.request("Produce", 9, **produce([RULED]) | {"acks": 0}).frame
                + stage.request("ApiVersions", 0).frame
            )
            yield user, {"closed": login.read_response() is None}
        del stage.logins[user]


def regular_expression(stage):
    for step, rules in {
        "all": [rule("topic", "describe")],
        "one": [rule("topic", "describe", RULED)],
        "one denied": [rule("topic", "read"), rule("topic", "describe", RULED, DENY)],
    }.items():
        stage.let_guest(rule("group", "read"), *rules)
        assigned = await_assignment(stage, "guest", subscribe(f"regex {step}", subscribedTopicRegex=f"{RULED}|{APART}"))
        yield step, {"assigned": sorted(stage.topics[each] for each in assigned)}


def automatic_creation(stage):
    describe = rule("topic", "describe")
    steps = {
        "describe": [describe],
        "create": [rule("topic", "create")],
        "cluster": [rule("cluster", "create")],
        "write": [rule("topic", "write")],
        "describe-create": [describe, rule("topic", "create")],
        "describe-cluster": [describe, rule("cluster", "create")],
        "denied-cluster": [describe, rule("topic", "create", None, DENY), rule("cluster", "create")],
    }
    for name, rules in steps.items():
        stage.let_guest(*rules)
        response = stage.observe("guest", "Metadata", 12, topics=named([name]), allowAutoTopicCreation=True)
        if TOPIC_AUTHORIZATION_FAILED not in errors(response):
            stage.until(lambda response: not errors(response), "admin", "Metadata", 12, topics=named([name]))
        yield name, response
    yield "made", stage.observe("admin", "Metadata", 12, topics=named(steps))


def writing_to_any_topic(stage):
    """An idempotent producer needs a topic to which it may write, be it one that does not exist."""
    patterns = {
        "ab": ("ab", LITERAL),
        "a*": ("a", PREFIXED),
        "ab*": ("ab", PREFIXED),
        "abc*": ("abc", PREFIXED),
        "*": ("*", LITERAL),
    }
    for allowed, (name, pattern) in patterns.items():
        for denied, (other, other_pattern) in patterns.items():
            stage.let_guest(
                rule("topic", "write", name, ALLOW, pattern), rule("topic", "write", other, DENY, other_pattern)
            )
            yield f"{allowed} but not {denied}", stage.observe("guest", "InitProducerId", 4, transactionalId=None)


def near_misses(stage):
    for fields in [
        {},
        {"name": "rule"},
        {"name": "Ruled"},
        {"name": "rule*"},
        {"name": "r", "pattern": PREFIXED},
        {"name": "ruled-", "pattern": PREFIXED},
        {"name": "*", "pattern": PREFIXED},
        {"host": "localhost"},
        {"host": "127.0.0.*"},
        {"principal": "User:Guest"},
        {"principal": "user:guest"},
        {"principal": "Group:guest"},
        {"principal": "User:gue*"},
        {"principal": "Group:*"},
    ]:
        stage.let_guest(rule("topic", "read", **{"name": RULED} | fields))
        yield str(fields), stage.observe("guest", "Metadata", 12, topics=named([RULED]), **BITS)


def own_token(stage):
    stage.let_guest()
    request = stage.request(
        "CreateDelegationToken", 3, renewers=[{"principalType": "User", "principalName": RULED}], **owner(None)
    )
    hmac = stage.call("guest", request)["hmac"]
    stage.settle()
    for user in "guest", RULED, "nobody":
        owners = [{"principalType": "User", "principalName": "guest"}]
        yield f"{user} describes", stage.observe(user, "DescribeDelegationToken", 3, owners=owners)
        yield f"{user} renews", stage.observe(user, "RenewDelegationToken", 2, hmac=hmac, renewPeriodMs=LONG)
        yield f"{user} expires", stage.observe(user, "ExpireDelegationToken", 2, hmac=hmac, expiryTimePeriodMs=LONG)
    yield (
        "its requester renews",
        stage.observe("admin", "RenewDelegationToken", 2, hmac=known("hmac", RULED), renewPeriodMs=LONG),
    )


def rule_validation(stage):
    """Each doubtful rule is sent beside a good one."""
    good = rule("topic", "read", "valid", principal="User:valid", host="192.0.2.2")
    for fields in [
        {},
        {"resourceName": ""},
        {"resourceName": "no topic!"},
        {"resourceName": "*", "resourcePatternType": PREFIXED},
        *({"resourceType": Resource.cluster, "resourceName": name} for name in (CLUSTER, "*", "kafka")),
        *({"principal": name} for name in ("", "valid", "*", "User:", ":valid", "User:a:b")),
        {"host": ""},
        {"host": "no host"},
        {"resourcePatternType": MATCH},
        {"operation": Operation.cluster_action},
        *({name: ANY} for name in ("resourceType", "resourcePatternType", "operation", "permissionType")),
        *({name: 99} for name in ("resourceType", "resourcePatternType", "operation", "permissionType")),
        {"resourceType": 0},
        {"resourceType": 8},
    ]:
        response = stage.observe("admin", "CreateAcls", 3, creations=[good | fields, good])
        filters = [rule_filter(hostFilter=host) for host in sorted({good["host"], (good | fields)["host"]})]
        yield str(fields), response | {"then": stage.observe("admin", "DeleteAcls", 3, filters=filters)}
    yield "none", stage.observe("admin", "CreateAcls", 3)


def rule_filters(stage):
    host = "192.0.2.3"
    rules = [
        each | {"host": host}
        for each in [
            rule("topic", "read", "ab"),
            rule("topic", "all", "ab"),
            rule("topic", "describe", "ab", DENY),
            rule("topic", "read"),
            *(rule("topic", "write", name, ALLOW, PREFIXED) for name in ("a", "ab", "abc")),
            rule("group", "read", "ab"),
            rule("cluster", "alter"),
            rule("user", "create_tokens", "User:ab"),
            rule("topic", "read", "ab", principal="User:*"),
        ]
    ]
    for fields in [
        *(
            {"resourceNameFilter": name, "patternTypeFilter": pattern}
            for name in (None, "", "ab", "*")
            for pattern in (ANY, MATCH, LITERAL, PREFIXED)
        ),
        *({"resourceTypeFilter": each} for each in (Resource.topic, Resource.user, 0, 8)),
        *({"principalFilter": name} for name in ("User:filtered", "User:*", "filtered", "")),
        *({"operation": each} for each in (Operation.all, Operation.describe, 0, 99)),
        *({"permissionType": each} for each in (DENY, 0, 99)),
        {"patternTypeFilter": 0},
        {"patternTypeFilter": 99},
        *({"principalFilter": "User:filtered", "hostFilter": each} for each in (None, "*", "")),
    ]:
        stage.grant(filtered=rules)
        wanted = rule_filter(hostFilter=host) | fields
        yield f"describe {fields}", stage.observe("admin", "DescribeAcls", 3, **wanted)
        yield f"delete {fields}", stage.observe("admin", "DeleteAcls", 3, filters=[wanted])
    yield "delete twice", stage.observe("admin", "DeleteAcls", 3, filters=[rule_filter(hostFilter=host)] * 2)
    yield "delete by no filter", stage.observe("admin", "DeleteAcls", 3)


def everyone_allowed(stage):
    """For an empty broker with `allow.everyone.if.no.acl.found`."""
    stage.observe("admin", "CreateTopics", 7, **create(EXISTING))
    for step, rules in {
        "no rule": [],
        "literal": [rule("topic", "read", RULED)],
        "prefixed": [rule("topic", "read", "r", ALLOW, PREFIXED)],
        "wildcard": [rule("topic", "read")],
        "denied": [rule("topic", "write", RULED, DENY)],
        "elsewhere": [rule("topic", "read", RULED, host="192.0.2.1")],
        "group": [rule("group", "read", RULED)],
        "cluster": [rule("cluster", "describe")],
        "cluster and wildcard": [rule("cluster", "describe"), rule("topic", "read")],
        "cluster and denied": [rule("cluster", "describe"), rule("topic", "write", None, DENY)],
    }.items():
        stage.let_guest(*rules)
        stage.arrange("InitProducerId", 4, transactionalId=None)
        for user in "guest", "nobody":
            yield f"{step}: {user} lists", stage.observe(user, "Metadata", 10, topics=named(EXISTING), **BITS)
            yield f"{step}: {user} produces", stage.observe(user, "InitProducerId", 4, transactionalId=None)


STORIES = [
    fetch_session,
    share_session,
    internal_topics_of_streams,
    produce_without_acknowledgement,
    regular_expression,
    automatic_creation,
    writing_to_any_topic,
    near_misses,
    own_token,
    rule_validation,
    rule_filters,
]
