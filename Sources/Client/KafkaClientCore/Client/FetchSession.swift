import MartletBytes
import MartletKafkaProtocol

/// A consumer's fetch session at one broker (KIP-227). It does no I/O.
///
/// The broker remembers the partitions of the session. A request then names only what has changed, and a response has only
/// the partitions with news. After any error the session is given up, and the next request is a full one.
struct FetchSession {
    /// A partition that a request is for.
    struct Entry: Equatable {
        let wanted: WantedRecords
        /// See `PartitionPosition.generation`.
        let generation: Int
    }

    struct Request: Equatable {
        /// 0 asks for a new session, or for none.
        var id: Int32 = 0
        /// -1 is a full request without a session, and 0 a full one that opens a session.
        var epoch: Int32 = -1
        var changed: [WantedRecords]
        var forgotten: [WantedRecords] = []

        /// Whether a partition that the response leaves out has no news.
        var isIncremental: Bool { epoch > 0 }
    }

    /// With fewer partitions a session saves little, and would take one of the broker's slots.
    static let minimumPartitions = 10

    private var id: Int32 = 0
    /// The epoch of the next request, or 0 if that has to be a full one.
    private var epoch: Int32 = 0
    /// What the broker has, if the last request has arrived.
    private var entries: [TopicPartition: Entry] = [:]

    mutating func request(for wanted: [Entry]) -> Request {
        guard id != 0 || wanted.count >= Self.minimumPartitions else { return Request(changed: wanted.map(\.wanted)) }
        let previous = entries
        entries = Dictionary(uniqueKeysWithValues: wanted.map { ($0.wanted.partition, $0) })
        // After a seek the consumer needs to hear of the partition, even if the broker has no news of it.
        let isRepositioned = wanted.contains { entry in
            previous[entry.wanted.partition].map { $0.generation != entry.generation } ?? false
        }
        guard epoch > 0, !isRepositioned else {
            epoch = 0
            return Request(id: id, epoch: 0, changed: wanted.map(\.wanted))
        }
        return Request(
            id: id, epoch: epoch, changed: wanted.filter { previous[$0.wanted.partition] != $0 }.map(\.wanted),
            forgotten: previous.filter { entries[$0.key] == nil }.map(\.value.wanted))
    }

    /// The next request if the partitions are the same as in the last one; nil if it has to be a full one.
    var repeatedRequest: Request? { epoch > 0 ? Request(id: id, epoch: epoch, changed: []) : nil }

    /// - Parameter sessionID: of the response. It is 0 if the broker has opened no session, or has closed this one.
    mutating func succeeded(sessionID: Int32) {
        id = sessionID
        epoch = sessionID == 0 ? 0 : SessionEpoch.next(after: epoch)
    }

    /// The id is kept, since a full request with it frees the broker's slot.
    mutating func failed() { epoch = 0 }
}
