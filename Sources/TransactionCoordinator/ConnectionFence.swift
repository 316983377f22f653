import Collections
public import Coordination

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
        /// The markers of tools. They are stale on a connection that is older than any of the producer's.
        case marker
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
        var newest = SIMD4<UInt64>()
        /// By purpose, the connection that the newest has replaced. It is stale for every purpose.
        var replaced = SIMD4<UInt64>()
    }

    private var producers = RecentlyUsed<ProducerIDAndEpoch, Connections>(capacity: 49_152)

    public init() {}

    /// Judges a request, and remembers its connection.
    ///
    /// - Parameter connection: from 1, in the order in which the broker has accepted its connections.
    public mutating func judge(_ producer: ProducerIDAndEpoch, _ purpose: Purpose, on connection: UInt64) -> Verdict {
        var used = producers.use(producer) ?? Connections()
        let last = used.newest[purpose.rawValue]
        if connection < (purpose == .marker ? used.newest.max() : last) || any(used.replaced .== connection) {
            return .stale
        }
        if connection == last { return .known }
        (used.newest[purpose.rawValue], used.replaced[purpose.rawValue]) = (connection, last)
        producers.set(producer, used)
        return .newest
    }
}
