import Metadata

/// What the broker knows about a connection.
struct SessionIdentity {
    /// The session's number on its shard. Numbers are not reused.
    let number: UInt64
    /// From 1, in the order in which the broker has accepted the connections of all shards.
    let ordinal: UInt64
    let listener: ListenerInfo
    let access: Access
    /// Whether the broker has an authorizer. Without one, produce and fetch requests do not touch `access`.
    let isRestricted: Bool

    var login: Login { access.login }
    var principal: Principal { login.principal }
}
