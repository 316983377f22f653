import MartletKafkaProtocol

/// A response of Apache Kafka about groups and offsets, and the story that shows it.
struct ResponseRow: Sendable {
    /// The name of the request in the stories.
    let verb: String
    let error: ErrorCode
    let situation: String
    let place: Place

    enum Place: Sendable {
        /// The chapter of a story.
        case chapter(String)
        /// Another component gives this response.
        case elsewhere(String)
        /// Martlet never gives this response.
        case never(String)
    }

    private init(_ verb: String, _ error: ErrorCode, _ situation: String, _ place: Place) {
        (self.verb, self.error, self.situation, self.place) = (verb, error, situation, place)
    }

    static let all = join + sync + heartbeat + leave + consume + commit + offsets + groups + sessions + transactions

    private static let transactions = [
        ResponseRow("txn-commit", .none, "no member is named", .chapter("Offsets count from the marker on")),
        ResponseRow("txn-commit", .unknownMemberId, "no member", .chapter("A producer speaks for a classic member")),
        ResponseRow(
            "txn-commit", .illegalGeneration, "an old generation", .chapter("A producer speaks for a classic member")),
        ResponseRow(
            "txn-commit", .fencedInstanceId, "a replaced instance", .chapter("A producer speaks for a classic member")),
        ResponseRow("txn-commit", .illegalGeneration, "another epoch", .chapter("A producer speaks for a consumer")),
        ResponseRow(
            "txn-commit", .coordinatorNotAvailable, "the write failed", .chapter("The log refuses a transaction")),
        ResponseRow("marker", .none, "commit, abort", .chapter("Offsets count from the marker on")),
        ResponseRow("marker", .coordinatorNotAvailable, "the write failed", .chapter("The log refuses a transaction")),
    ]

    // MARK: Members

    private static let join = [
        ResponseRow("join", .none, "a generation begins", .chapter("Two members")),
        ResponseRow("join", .none, "the response is given again", .chapter("Joining again while the leader assigns")),
        ResponseRow("join", .none, "a follower with nothing new", .chapter("Joining again in a stable group")),
        ResponseRow(
            "join", .none, "a static member comes back", .chapter("It comes back to a stable group, version 9")),
        ResponseRow("join", .invalidGroupId, "no group is named", .chapter("Requests that make no sense")),
        ResponseRow("join", .invalidSessionTimeout, "too short, too long", .chapter("Requests that make no sense")),
        ResponseRow("join", .memberIdRequired, "a new member, since version 4", .chapter("A member alone")),
        ResponseRow("join", .unknownMemberId, "an id, and no group", .chapter("Requests that make no sense")),
        ResponseRow("join", .unknownMemberId, "an id that is no member's", .chapter("A member that nobody knows")),
        ResponseRow(
            "join", .unknownMemberId, "an instance that is no member's", .chapter("A member that nobody knows")),
        ResponseRow("join", .unknownMemberId, "the group is empty again", .chapter("A member that nobody knows")),
        ResponseRow("join", .unknownMemberId, "the id ran out", .chapter("An id that is not used runs out")),
        ResponseRow(
            "join", .unknownMemberId, "a member to be, with an instance",
            .chapter("An id is for a member without an instance id")),
        ResponseRow(
            "join", .unknownMemberId, "it waited for five minutes",
            .chapter("A new member that gets no response for five minutes")),
        ResponseRow("join", .unknownMemberId, "it left meanwhile", .chapter("Leaving while waiting for the join")),
        ResponseRow(
            "join", .inconsistentGroupProtocol, "no type, no protocol", .chapter("Requests that make no sense")),
        ResponseRow("join", .inconsistentGroupProtocol, "another type", .chapter("Members have a protocol in common")),
        ResponseRow(
            "join", .inconsistentGroupProtocol, "none in common", .chapter("Members have a protocol in common")),
        ResponseRow("join", .groupMaxSizeReached, "gathering", .chapter("A full group, while its first members come")),
        ResponseRow(
            "join", .groupMaxSizeReached, "assigning, stable",
            .chapter("A full group, while the leader assigns and in a stable group")),
        ResponseRow(
            "join", .groupMaxSizeReached, "one of the members",
            .chapter("A full group that rebalances: the last one to join is out")),
        ResponseRow("join", .groupMaxSizeReached, "too many ids are handed out", .chapter("Ten thousand joins")),
        ResponseRow("join", .fencedInstanceId, "the old self joins", .chapter("Its old self is fenced")),
        ResponseRow(
            "join", .fencedInstanceId, "the old self waits", .chapter("It comes back while members are gathered")),
        ResponseRow(
            "join", .rebalanceInProgress, "asked twice, where Kafka leaves the first one without a response",
            .chapter("Joining again while members are gathered")),
        ResponseRow(
            "join", .coordinatorNotAvailable, "the write failed",
            .chapter("A static member's new id cannot be stored")),
        ResponseRow(
            "join", .coordinatorNotAvailable, "an empty group cannot be stored",
            .never("nothing is stored of a group before its first generation")),
    ]

    private static let sync = [
        ResponseRow("sync", .none, "assigned", .chapter("Two members")),
        ResponseRow("sync", .none, "stable", .chapter("Each error of a sync")),
        ResponseRow("sync", .invalidGroupId, "no group is named", .chapter("Each error of a sync")),
        ResponseRow("sync", .unknownMemberId, "no group, no member, an id", .chapter("Each error of a sync")),
        ResponseRow(
            "sync", .unknownMemberId, "left while it waited", .chapter("Leaving while waiting for the assignment")),
        ResponseRow("sync", .illegalGeneration, "another generation", .chapter("Each error of a sync")),
        ResponseRow("sync", .inconsistentGroupProtocol, "missing, another", .chapter("Each error of a sync")),
        ResponseRow("sync", .fencedInstanceId, "the old self asks", .chapter("Its old self is fenced")),
        ResponseRow(
            "sync", .fencedInstanceId, "the old self waits", .chapter("It comes back while the leader assigns")),
        ResponseRow("sync", .rebalanceInProgress, "members are gathered", .chapter("Each error of a sync")),
        ResponseRow(
            "sync", .rebalanceInProgress, "a member joins", .chapter("Somebody joins while the leader assigns")),
        ResponseRow("sync", .rebalanceInProgress, "the leader is out", .chapter("The leader never assigns")),
        ResponseRow("sync", .coordinatorNotAvailable, "the write failed", .chapter("The assignment cannot be stored")),
        ResponseRow(
            "sync", .unknownServerError, "the assignments are larger than a record may be",
            .never("a failed write is a failed write: COORDINATOR_NOT_AVAILABLE")),
    ]

    private static let heartbeat = [
        ResponseRow("heartbeat", .none, "assigning, stable", .chapter("Heartbeats in each state")),
        ResponseRow("heartbeat", .invalidGroupId, "no group is named", .chapter("Heartbeats in each state")),
        ResponseRow("heartbeat", .unknownMemberId, "no group, no member, an id", .chapter("Heartbeats in each state")),
        ResponseRow("heartbeat", .unknownMemberId, "its session ended", .chapter("A session ends")),
        ResponseRow(
            "heartbeat", .unknownMemberId, "it was removed", .chapter("An administrator removes it by its instance id")),
        ResponseRow("heartbeat", .illegalGeneration, "another generation", .chapter("Heartbeats in each state")),
        ResponseRow("heartbeat", .rebalanceInProgress, "members are gathered", .chapter("Heartbeats in each state")),
        ResponseRow("heartbeat", .fencedInstanceId, "the old self", .chapter("Its old self is fenced")),
    ]

    private static let leave = [
        ResponseRow("leave", .none, "a member", .chapter("Each version leaves")),
        ResponseRow("leave", .none, "a member to be", .chapter("An id that is given back")),
        ResponseRow("leave", .none, "by instance", .chapter("An administrator removes it by its instance id")),
        ResponseRow("leave", .invalidGroupId, "no group is named", .chapter("Each error of leaving")),
        ResponseRow("leave", .unknownMemberId, "no group, no member, no instance", .chapter("Each error of leaving")),
        ResponseRow("leave", .fencedInstanceId, "the old self", .chapter("Its old self is fenced")),
        ResponseRow(
            "leave", .coordinatorNotAvailable, "the write failed", .chapter("The empty group cannot be stored")),
    ]

    private static let consume =
        [
            ResponseRow("consume", .none, "joins, has, waits, leaves", .chapter("Two consumers share a topic")),
            ResponseRow("consume", .invalidRequest, "makes no sense", .chapter("Heartbeats that make no sense")),
            ResponseRow("consume", .unsupportedAssignor, "not known", .chapter("Heartbeats that make no sense")),
            ResponseRow("consume", .invalidRegularExpression, "is none", .chapter("Heartbeats that make no sense")),
            ResponseRow(
                "consume", .groupIdNotFound, "an epoch, and no group", .chapter("Heartbeats that make no sense")),
            ResponseRow(
                "consume", .groupIdNotFound, "a classic group stays", .chapter("Groups that may not be converted")),
            ResponseRow("consume", .unsupportedVersion, "switched off", .chapter("Heartbeats that make no sense")),
            ResponseRow("consume", .groupMaxSizeReached, "no space", .chapter("A full group of consumers")),
            ResponseRow("consume", .unknownMemberId, "no member", .chapter("Members and epochs that are not right")),
            ResponseRow("consume", .unknownMemberId, "silent too long", .chapter("Sessions of consumers")),
            ResponseRow(
                "consume", .unknownMemberId, "kept its partitions too long",
                .chapter("Who does not give up its partitions in time is out")),
            ResponseRow("consume", .unknownMemberId, "no such instance", .chapter("Static consumers")),
            ResponseRow(
                "consume", .fencedMemberEpoch, "greater, smaller", .chapter("Members and epochs that are not right")),
            ResponseRow("consume", .unreleasedInstanceId, "its holder is there", .chapter("Static consumers")),
            ResponseRow("consume", .fencedInstanceId, "another has its place", .chapter("Static consumers")),
            ResponseRow(
                "consume", .coordinatorNotAvailable, "the write failed", .chapter("A consumer cannot be stored")),
            ResponseRow(
                "consume", .topicAuthorizationFailed, "a topic is not allowed", .elsewhere("the session's response")),
            ResponseRow(
                "join", .inconsistentGroupProtocol, "no consumer", .chapter("Classic members that do not come in")),
            ResponseRow("join", .memberIdRequired, "among consumers", .chapter("Classic members that do not come in")),
            ResponseRow(
                "join", .groupMaxSizeReached, "among consumers", .chapter("Classic members that do not come in")),
        ]
        + ["sync", "heartbeat"].flatMap { verb in
            [ErrorCode.rebalanceInProgress, .illegalGeneration, .unknownMemberId].map { error in
                ResponseRow(
                    verb, error, "a classic member among consumers",
                    .chapter("A classic member and a consumer in one group"))
            }
        }

    // MARK: Offsets

    private static let commit = [
        ResponseRow("commit", .none, "a simple group", .chapter("A group that is nothing but a place for offsets")),
        ResponseRow("commit", .none, "gathering, stable, empty", .chapter("Each error of a commit")),
        ResponseRow("commit", .illegalGeneration, "no group, before version 9", .chapter("Each error of a commit")),
        ResponseRow("commit", .groupIdNotFound, "no group, since version 9", .chapter("Each error of a commit")),
        ResponseRow("commit", .illegalGeneration, "another generation", .chapter("Each error of a commit")),
        ResponseRow("commit", .unknownMemberId, "no member, no instance, nobody", .chapter("Each error of a commit")),
        ResponseRow("commit", .fencedInstanceId, "the old self", .chapter("Its old self is fenced")),
        ResponseRow("commit", .rebalanceInProgress, "the leader assigns", .chapter("Each error of a commit")),
        ResponseRow("commit", .offsetMetadataTooLarge, "a partition's metadata", .chapter("Metadata that is too long")),
        ResponseRow("commit", .coordinatorNotAvailable, "the write failed", .chapter("An offset cannot be stored")),
        ResponseRow("commit", .staleMemberEpoch, "another epoch", .chapter("Offsets of consumers")),
        ResponseRow("commit", .unsupportedVersion, "a consumer, before version 9", .chapter("Offsets of consumers")),
        ResponseRow("commit", .unknownMemberId, "no consumer", .chapter("Offsets of consumers")),
        ResponseRow(
            "commit", .illegalGeneration, "a classic member among consumers",
            .chapter("A classic member and a consumer in one group")),
    ]

    private static let offsets = [
        ResponseRow(
            "fetch", .none, "there, not there, all", .chapter("A group that is nothing but a place for offsets")),
        ResponseRow("fetch", .none, "no such group", .chapter("A group that is nothing but a place for offsets")),
        ResponseRow("fetch", .coordinatorNotAvailable, "a write before failed", .chapter("An offset cannot be stored")),
        ResponseRow(
            "fetch", .unstableOffsetCommit, "a transaction is open", .chapter("Offsets count from the marker on")),
        ResponseRow("fetch", .unknownMemberId, "no consumer", .chapter("Offsets of consumers")),
        ResponseRow("fetch", .staleMemberEpoch, "another epoch", .chapter("Offsets of consumers")),
        ResponseRow(
            "fetch", .illegalGeneration, "a classic member among consumers",
            .chapter("A classic member and a consumer in one group")),
        ResponseRow("delete-offsets", .none, "there, not there", .chapter("Deleting offsets")),
        ResponseRow("delete-offsets", .invalidGroupId, "no group is named", .chapter("Deleting offsets")),
        ResponseRow("delete-offsets", .groupIdNotFound, "no such group", .chapter("Deleting offsets")),
        ResponseRow(
            "delete-offsets", .nonEmptyGroup, "other members than consumers",
            .chapter("Deleting offsets of a group that does not consume")),
        ResponseRow("delete-offsets", .groupSubscribedToTopic, "consumers read it", .chapter("Deleting offsets")),
        ResponseRow(
            "delete-offsets", .groupSubscribedToTopic, "consumers read nobody knows what",
            .chapter("Subscriptions that nobody can read")),
    ]

    // MARK: Groups

    private static let groups = [
        ResponseRow("describe", .none, "each state; a dead one before version 6", .chapter("Describing each state")),
        ResponseRow("describe", .groupIdNotFound, "since version 6", .chapter("Describing each state")),
        ResponseRow("describe", .groupIdNotFound, "consumers", .chapter("A consumer alone")),
        ResponseRow("describe-consumer", .none, "each state", .chapter("Two consumers share a topic")),
        ResponseRow("describe-consumer", .groupIdNotFound, "none, classic", .chapter("No group of consumers")),
        ResponseRow("list", .none, "by states and types", .chapter("Listing")),
        ResponseRow("delete", .none, "empty", .chapter("Deleting each state")),
        ResponseRow("delete", .groupIdNotFound, "no such group", .chapter("Deleting each state")),
        ResponseRow("delete", .nonEmptyGroup, "gathering, assigning, stable", .chapter("Deleting each state")),
        ResponseRow("delete", .coordinatorNotAvailable, "the write failed", .chapter("A group cannot be deleted")),
        ResponseRow("explain", .none, "which Kafka has not", .chapter("What became of a group")),
    ]

    // MARK: Everything

    /// Responses that the client's session gives instead of the group machine.
    private static let sessions =
        ["join", "sync", "heartbeat", "leave", "consume", "commit", "fetch", "describe", "delete"].flatMap {
            verb in
            [
                ResponseRow(verb, .coordinatorLoadInProgress, "the log is read", .elsewhere("the session's response")),
                ResponseRow(
                    verb, .notCoordinator, "the partition is led elsewhere", .elsewhere("the session's response")),
                ResponseRow(verb, .groupAuthorizationFailed, "not allowed", .elsewhere("the session's response")),
            ]
        } + [
            ResponseRow("commit", .unknownTopicOrPartition, "no such partition", .elsewhere("the session's response")),
            ResponseRow("commit", .unknownTopicId, "no such topic", .elsewhere("the session's response")),
            ResponseRow("fetch", .unknownTopicId, "no such topic", .elsewhere("the session's response")),
            ResponseRow(
                "delete-offsets", .unknownTopicOrPartition, "no such partition", .elsewhere("the session's response")),
        ]
}
