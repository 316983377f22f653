import MartletClocks
import MartletKafkaProtocol
import MartletMetadata

/// The recent refusals of one shard's clients, counted by client, topic and error. It also decides when each is logged.
struct RefusedWriteTable {
    /// The part of a client's identity that it cannot choose freely.
    struct Origin: Hashable {
        let principal: Principal
        let host: String
    }

    struct Client: Hashable {
        let origin: Origin
        let id: String
    }

    /// The refusals of one client that have the same topic and error.
    struct Entry {
        let client: Client
        var last: RefusedWrite
        var lastRefusedAt: MonotonicTime
        var count: Int64 = 1
        /// The refusals since the entry's last line in the log.
        var unloggedCount: Int64 = 1
        fileprivate var nextLineAt: MonotonicTime
    }

    /// How long an entry outlasts its last refusal.
    static let lifetime = Interval.seconds(3_600)
    /// The shortest time between two lines about one entry.
    static let lineInterval = Interval.seconds(60)
    static let maximumClients = 100
    /// Beyond so many entries, a client gets only one more for each error, which names no topic.
    static let maximumNamedEntries = 10
    static let maximumLinesPerOrigin = 5

    private var entriesByClient: [Client: [Entry]] = [:]

    var isEmpty: Bool { entriesByClient.isEmpty }
    var entries: [Entry] { entriesByClient.values.flatMap(\.self) }

    mutating func add(_ write: RefusedWrite, of client: Client, at now: MonotonicTime) {
        var own = entriesByClient.removeValue(forKey: client) ?? []
        if entriesByClient.count >= Self.maximumClients { evictClient() }
        var write = write
        if write.topic != nil, own.count >= Self.maximumNamedEntries, own.index(of: write) == nil {
            // The reason is dropped too, because it may name a topic that a reader of the entry may not describe.
            write = RefusedWrite(topic: nil, error: write.error, reason: "further topics, which are too many to list")
        }
        if let index = own.index(of: write) {
            own[index].last = write
            own[index].lastRefusedAt = now
            own[index].count += 1
            own[index].unloggedCount += 1
        } else {
            own.append(Entry(client: client, last: write, lastRefusedAt: now, nextLineAt: now))
        }
        entriesByClient[client] = own
    }

    /// Forgets the least recent client at the busiest address of the busiest user. So a program that keeps changing its
    /// client id displaces its own entries, and not those of other users or machines.
    private mutating func evictClient() {
        let ofUser = Array(entriesByClient.keys).inLargestGroups(by: \.origin.principal)
        let candidates = ofUser.inLargestGroups(by: \.origin)
        guard let evicted = candidates.min(by: { lastRefusal(of: $0) < lastRefusal(of: $1) }) else { return }
        entriesByClient[evicted] = nil
    }

    private func lastRefusal(of client: Client) -> MonotonicTime {
        entriesByClient[client]?.map(\.lastRefusedAt).max() ?? .distantPast
    }

    /// Returns the entries to log now. Each origin has a limit of its own, and its other entries wait for a later call.
    mutating func takeLines(at now: MonotonicTime) -> [Entry] {
        let due = entries.filter { $0.unloggedCount > 0 && $0.nextLineAt <= now }
        let oldestFirst = due.sorted { $0.nextLineAt < $1.nextLineAt }
        let byOrigin = Dictionary(grouping: oldestFirst, by: \.client.origin)
        let lines = byOrigin.values.flatMap { $0.prefix(Self.maximumLinesPerOrigin) }
        for line in lines {
            guard let index = entriesByClient[line.client]?.index(of: line.last) else { continue }
            entriesByClient[line.client]?[index].unloggedCount = 0
            entriesByClient[line.client]?[index].nextLineAt = now + Self.lineInterval
        }
        return lines
    }

    mutating func expire(at now: MonotonicTime) {
        entriesByClient = entriesByClient.compactMapValues { own in
            let recent = own.filter { now - $0.lastRefusedAt < Self.lifetime }
            return recent.isEmpty ? nil : recent
        }
    }
}

extension [RefusedWriteTable.Entry] {
    fileprivate func index(of write: RefusedWrite) -> Int? {
        firstIndex { $0.last.error == write.error && $0.last.topic == write.topic }
    }
}

extension [RefusedWriteTable.Client] {
    /// The clients whose key is the most frequent one, or one of the most frequent.
    fileprivate func inLargestGroups(by key: (Element) -> some Hashable) -> Self {
        let groups = Dictionary(grouping: self, by: key).values
        let largestSize = groups.map(\.count).max()
        return groups.filter { $0.count == largestSize }.flatMap(\.self)
    }
}
