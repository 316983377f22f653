/// The room in which a connection is counted.
enum ConnectionSeat: Sendable {
    /// Within the limits for clients. The connection of a broker or an administrator is here too if there was room.
    case client
    /// In the `ConnectionReserve`, and it has yet to show whose it is. Such a connection stays on the first shard.
    case candidate(ordinal: UInt64)
    /// In the `ConnectionReserve`, until later administrators need the room. It stays on the first shard too.
    case administrator(ordinal: UInt64)
    /// In the `ConnectionReserve` for good.
    case broker
}

/// Who is at the other end of a connection.
enum PeerKind {
    case client
    /// A command such as `martlet doctor`, of a user who may describe the cluster.
    case administrator
    /// Another broker of the cluster. It waits neither for memory nor for its turn.
    case broker
}
