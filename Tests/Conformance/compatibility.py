"""Writes docs/start/COMPATIBILITY.md from the lists of differences that the conformance suite accepts."""

from itertools import groupby
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ACCEPTED = ROOT / "Tests/Conformance/accepted.txt"
ACCEPTED_IN_A_CLUSTER = ROOT / "Tests/Conformance/accepted-in-a-cluster.txt"
DOCUMENT = ROOT / "docs/start/COMPATIBILITY.md"

INTRODUCTION = """\
# Where Martlet differs from Apache Kafka

This page is made by `make compatibility` from `accepted.txt` and `accepted-in-a-cluster.txt` in `Tests/Conformance`: do not edit it.

Martlet's responses to some 690 scenarios of raw requests (framing, ApiVersions, Metadata, Produce, idempotence, Fetch and
fetch sessions, offsets, topics, configuration, the cluster's own APIs, and groups: coordinators, the classic protocol, the
consumer protocol of KIP-848, share groups, streams groups, and committed offsets) are compared with those of Apache Kafka 4.3.1, field by field. These
are the differences that are known and meant; any other fails the tests. A line goes when the feature that it waits for
comes.

Some 850 further responses are [compared on three brokers](../../Tests/Conformance/test_three_brokers.py): at a partition's leader, at its
follower, at a broker without it, at the wrong coordinator, while a broker is stopped, and with names that a request repeats.

What the comparison leaves open, because a broker is free there: ids, epochs and addresses of its own, the texts of error
messages, and throttle times.

Not among the scenarios, and different:

* A share group without settings pauses for a second before a retry, honours delays, and writes dead letters to its internal topic `__share_dlq.GROUP`.
  [The reference of queues](../use/QUEUES-REFERENCE.md#differences-from-kafka-43) lists further differences.
* The first worker of a share group gets its partitions at once, and Kafka's only at its second heartbeat, five seconds later. So of two workers that
  start together, the first can take all waiting jobs that fit into its fetch. To spread slow jobs, lower `max.poll.records`.
* Retention waits for the group of a topic from `martlet queue create`. Such a topic refuses producers with POLICY_VIOLATION when it is full.
* An unset replication factor is 3, or the number of brokers if that is lower, and such a topic [grows with the cluster](../operate/CLUSTER.md#replicas).
  An unset `min.insync.replicas` is 2 for three or more replicas. Kafka's default is 1 for both, so one lost disk loses acknowledged records.
* Without `listeners` and `advertised.listeners`, a broker listens only on localhost. Kafka listens on all addresses.
* A running broker cannot be unregistered (Kafka lets it be, and it stops working).
* DeleteRecords gets a response when every replica that could be elected has deleted the records. While an eligible leader replica is down it times out,
  although the running replicas have deleted them.
* A fetch session belongs to the shard of the connection that opened it. From a new connection it may get FETCH_SESSION_ID_NOT_FOUND, as after an
  eviction, and the client opens another one.
* If a partition does not know a producer, and has just refused one of its batches with a retriable error, its later batches get NOT_ENOUGH_REPLICAS
  until that one arrives again, but at most ten times in a row.
* A Fetch response has unknown partitions where the request has them. Kafka puts them last.
* ListOffsets for the largest timestamp (-3) never returns the offset of a record that DeleteRecords has deleted. Kafka can return one.
* A streams topology has at most 1,000 subtopologies. If they read more than 5,000 partitions that another subtopology reads too, the group gets no tasks,
  and its status says why. Kafka Streams itself reads each topic in only one subtopology.
* `listeners` and `listener.security.protocol.map` change at a restart only.
* The brokers' defaults of retention are [stored with the data](../operate/RETENTION.md#the-stored-retention). A line that is missing from a file never
  shortens them, and a shorter value applies once every broker has started with it. Each Kafka broker deletes by its own file.
* A compacted partition to which nobody writes is still compacted within `max.compaction.lag.ms`, and loses its expired tombstones. Kafka waits for the next write.
* A lowered `retention.ms` or `retention.bytes` deletes old segments at once; Kafka waits for its next check, up to 5 minutes.
* A `retention.bytes` below `segment.bytes` [makes the segments smaller](../operate/RETENTION.md#size-limits), so that the limit holds. Kafka keeps a whole segment.
* The patterns of client metrics subscriptions have RE2's syntax. Of wrong ones only unbalanced brackets are refused; the
  others match no client. [Client telemetry](../operate/CLIENT-TELEMETRY.md#differences-from-kafka) lists further differences.
* The address of an `ip` quota is numbers, not a host's name.
* A fetch counts with its records' bytes for a quota, and not with what is around them.
* The time of a request, for `request_percentage`, is that of its shard and of the worker threads that check its batches, without the disk's.
* `__consumer_offsets` also has each group's [lag history](../operate/OBSERVABILITY.md#the-lag-history), in records of a type that Kafka lacks.
* A classic group that has not had a generation yet is not written to `__consumer_offsets`.
* An address's `connection_creation_rate` counts for this machine's own addresses too; other limits of connections do not.
* Other brokers [get in beyond all limits of connections](../operate/BUDGETS.md#connections), on a listener that they share with clients too. Kafka needs a listener of their own for that.
* `queued.max.request.bytes` also limits responses. When it runs short, fetches get fewer records, and clients that hold memory without progress are closed.
* A fetch of many partitions with few records each can get less than `fetch.max.bytes`: [256 KiB at first, and 4 MiB later](../operate/BUDGETS.md#work-for-consumers).

Topics with the cluster's own state:

* `__consumer_offsets`, `__transaction_state` and `_schemas` cannot be deleted, and get neither more partitions nor another `cleanup.policy` than
  `compact`: POLICY_VIOLATION. If a client creates one, it gets the broker's own settings for all that the request leaves out.

Logins by SASL:

* A user who does not exist gets a salt and iterations that look like a real user's, and is refused at the last step of SCRAM. Kafka
  refuses at the first, which tells everybody which users there are. The text of a refusal never says why.
* A connection is closed when its password or its delegation token ends, and deleting a user removes that user's tokens. Kafka keeps both.
* A connection is closed when its client's certificate expires, or its authority leaves the trust store. Kafka keeps it.
* A broker of a cluster refuses to replace or delete the password that it logs in with. [Rotate it](../operate/security/ROTATION.md) instead.
* PLAIN accepts the users of SCRAM, and needs TLS unless `martlet.sasl.plain.without.tls=true`.
* OAuth tokens without a signature are not served.
* AlterConfigs refuses the settings that decide who may log in, such as `sasl.jaas.config` and `sasl.enabled.mechanisms`. Kafka stores them for the next start, but does not change a
  running listener, so a revoked password would seem to be gone. The timing of Kerberos' and OAuth's renewals is stored as in Kafka, but Martlet takes it only from the settings of its start.
* A Kerberos principal that no rule maps is refused at its login. Kafka closes the connection at the next request.
* A login by Kerberos ends with its ticket, and clients log in again (KIP-368). In Kafka it lasts as long as its connection, unless `connections.max.reauth.ms` is set.
* A change of a broker's trust store needs ALTER on the cluster besides ALTER_CONFIGS, since it can make anybody a super user.
* In the middle of a login any request but SaslAuthenticate closes the connection; Kafka responds with ILLEGAL_SASL_STATE first.
* Before a login a frame may have 32 KiB, not 512, unless `sasl.server.max.receive.size` is set.
* A user's name and a salt have at most 1,024 bytes. The owner of a delegation token must be a `User`. There are at most 20,000 tokens,
  2,000 of one requester, each with 2,048 bytes of principals; a further one gets POLICY_VIOLATION.

With an authorizer ([the comparison](../../Tests/Acceptance/security/test_authorization_matrix.py) has each difference):

* A fetch session serves only the user who has opened it.
* A rule or filter with a wrong code fails by itself, where Kafka fails the whole request or closes the connection.
* A topic that is named twice without permission for it is refused for the lack of that permission.
* AlterShareGroupOffsets does not tell the id of a topic that it refuses.
"""  # noqa: E501 (the lines of a Markdown page)

KAFKA_4_4 = """\

## Kafka 4.4

**No broker or client of Kafka 4.4 was at hand, so nothing of that release was compared with it.** Martlet's definitions follow Kafka's
upgrade notes and development branch, and the codecs that other projects have generated from Kafka's definitions.
[The tests](../../Tests/Acceptance/clients/test_kafka_4_4.py) send the new requests themselves.

| New in 4.4 | In Martlet |
|---|---|
| ApiVersions 5 (KIP-1242) | A client that expects another cluster or broker gets REBOOTSTRAP_REQUIRED. Martlet's brokers and its own client send these ids. |
| TxnOffsetCommit 6 (KIP-1319) | It has topic ids, GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH. |
| DeleteGroups 3 (KIP-1331) | GROUP_DELETION_FAILED never occurs, because there is no plugin that could fail. |
| Topology descriptions (KIP-1331) | They are always stored, up to 512 KiB for a group, and the plugin's setting has no effect. Reading one needs DESCRIBE on each topic in it. The first member of an empty group is asked again. |
| StreamsGroupHeartbeat 1 | It allows static members and offsets of tasks; version 0 refuses them, as Kafka 4.3 does. The offsets are neither described nor used for assignments. |
| Assignors of streams groups (KIP-1357) | Only `sticky` exists. Other entries of `group.streams.assignors` cause a warning. There are no warm-up tasks. |
| UnregisterController (KIP-1312) | The response is CONTROLLER_ID_NOT_REGISTERED, because Martlet has no separate controllers. |
| ACLs for subnets (KIP-1276) | They [work](../operate/security/ACCESS.md#addresses) from `metadata.version` 32 on. |
| `remote.copy.lag.*` (KIP-1241) | These settings are accepted, but [delay no upload](../operate/TIERED-STORAGE.md#settings). A topic is described with them only if it sets them. |
| `metadata.version` 31 to 33, `share.version` 2 | They [can be set, and taken back](../operate/UPGRADES.md#feature-levels). A new cluster begins with 30 and 1. |

## The accepted differences from Kafka 4.3.1
"""  # noqa: E501


def differences(text):
    """(scenario, part of the response, reason) of every line."""
    for line in text.splitlines():
        if line.strip() and not line.startswith("#"):
            yield tuple(cell.strip() for cell in line.split("|", 2))


def sections(text):
    """The comments of the list, each with the differences that follow it."""
    section, rows = "", []
    for line in text.splitlines():
        if line.startswith("#"):
            if rows:
                yield section, rows
                section, rows = "", []
            section = (section + " " + line.lstrip("# ").strip()).strip()
        else:
            rows += differences(line)
    if rows:
        yield section, rows


def document():
    parts = [INTRODUCTION, KAFKA_4_4]
    for section, rows in sections(ACCEPTED.read_text() + ACCEPTED_IN_A_CLUSTER.read_text()):
        parts.append(f"\n{section}\n\n| Why | Part of the response | Scenarios |\n|---|---|---|\n")
        for (reason, part), group in groupby(rows, key=lambda row: (row[2], row[1])):
            part = "the whole response" if part == "*" else f"`{part}`"
            scenarios = ", ".join(f"`{row[0]}`" for row in group)
            parts.append(f"| {reason} | {part} | {scenarios} |\n")
    return "".join(parts)


if __name__ == "__main__":
    DOCUMENT.write_text(document())
