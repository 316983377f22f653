/// How many bytes of records the broker copies into the responses of one consumer. The consumer earns larger ones by reading.
///
/// A shard does nothing else while it builds a response. Without these limits:
///
/// 1. Many consumers each ask for 1,000 partitions with 30 kB, and then read nothing.
/// 2. Each response keeps its shard busy for tens of milliseconds, and the sockets take several of them.
/// 3. Every producer waits behind that work, which nobody has any use for.
struct FetchPace {
    static let firstCopyLimit = 256 << 10
    static let highestCopyLimit = 4 << 20

    private var copyLimit = FetchPace.firstCopyLimit
    /// Whether the last response has left out records. The next fetch then waits until the peer has taken that response.
    private(set) var wasShortened = false
    /// Whether the request that is served next has had its wait in the `WideFetchQueue`.
    var hasTurn = false
    /// Whether that queue has admitted any request of the connection.
    var hasHadWideTurn = false

    /// A response is full once it has copied so many bytes. Records that go directly from a file to the socket do not count.
    ///
    /// - Parameter minimumBytes: what the fetch waits for.
    func copyLimit(minimumBytes: Int) -> Int { min(max(copyLimit, minimumBytes), Self.highestCopyLimit) }

    mutating func responseWasShortened() { wasShortened = true }

    mutating func shortenedResponseWasTaken() {
        wasShortened = false
        copyLimit = min(copyLimit * 4, Self.highestCopyLimit)
    }
}
