import Bytes

/// The user on whose behalf a connection's requests are made: a type and a name, as in Kafka.
struct Principal: Hashable, Sendable {
    let type: Name
    let name: Name

    /// The principal of every connection that is not authenticated.
    static let anonymous = Principal(type: "User", name: "ANONYMOUS")
}

/// What the broker knows about a connection before its first request.
struct SessionIdentity: Sendable {
    /// The session's number on its shard. Numbers are not reused.
    let number: UInt64
    /// From 1, in the order in which the broker has accepted the connections of all shards.
    let ordinal: UInt64
    let listener: ListenerInfo
    let principal: Principal
}
