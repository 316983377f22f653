import MartletMetadata

/// The identity of a connection and its client.
package struct SessionIdentity {
    /// The session's number on its shard. Numbers are not reused.
    package let number: UInt64
    /// The connection's position, from 1, among those that the broker has accepted for all shards.
    package let ordinal: UInt64
    let listener: ListenerInfo
    let access: Access
    /// Whether the broker has an authorizer. Without one, produce and fetch requests do not touch `access`.
    package let isRestricted: Bool

    package var login: Login { access.login }
    var principal: Principal { login.principal }
}
