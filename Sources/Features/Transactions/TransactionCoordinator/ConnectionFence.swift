public import MartletBytes
import MartletCollections
public import MartletCoordination

/// Knows requests that were delayed on a connection that their producer has given up.
///
/// With transaction version 1 nothing in a request says which of a producer's transactions it belongs to, so a late one
/// could act on the next transaction (KAFKA-17754). But a connection keeps the order of its requests: one can only be
/// late if its client has gone on with a newer connection.
public struct ConnectionFence: Sendable {
    /// A client may have one connection for each of these at the same time.
    public enum Purpose: Int, Sendable {
        case coordinator
        case produce
        case offsets
    }

    public enum Verdict: Sendable {
        /// The connection is the one that was used last for this purpose.
        case known
        /// The connection is newer, and replaces the one before.
        case newest
        case stale
    }

    private struct Connections {
        /// By purpose; 0 for none.
        var newest = SIMD3<UInt64>()
        /// By purpose, the connection that the newest has replaced. It is stale for every purpose.
        var replaced = SIMD3<UInt64>()
    }

    /// Requests are judged before anything is known of their producer. So the transactional id is part of the key: a
    /// client that names a wrong producer id must not fence the owner of that id.
    private struct Sender: Hashable {
        let idHash: Int
        let producer: ProducerIDAndEpoch
    }

    private var senders = RecentlyUsed<Sender, Connections>(capacity: 49_152)
    /// For markers, which have no transactional id.
    private var newest = RecentlyUsed<ProducerIDAndEpoch, UInt64>(capacity: 49_152)

    public init() {}

    /// Judges a producer's request, and remembers its connection.
    ///
    /// - Parameter connection: from 1, in the order in which the broker has accepted its connections.
    public mutating func judge(
        _ id: Name, _ producer: ProducerIDAndEpoch, _ purpose: Purpose, on connection: UInt64
    ) -> Verdict {
        let sender = Sender(idHash: id.hashValue, producer: producer)
        var used = senders.use(sender) ?? Connections()
        let last = used.newest[purpose.rawValue]
        if connection < last || any(used.replaced .== connection) { return .stale }
        if connection > newest.use(producer) ?? 0 { newest.set(producer, connection) }
        if connection == last { return .known }
        used.newest[purpose.rawValue] = connection
        used.replaced[purpose.rawValue] = last
        senders.set(sender, used)
        return .newest
    }

    /// Whether a tool's marker has come on a connection that is older than one of the producer's.
    public mutating func isStale(markerFor producer: ProducerIDAndEpoch, on connection: UInt64) -> Bool {
        connection < newest.use(producer) ?? 0
    }
}
