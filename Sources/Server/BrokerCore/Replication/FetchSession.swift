import MartletBytes
import MartletKafkaProtocol
import MartletPartitions

/// The follower's side of a fetch session (KIP-227): the leader remembers the partitions, and requests name only what
/// changed.
struct FetchSession {
    /// The session's ID; 0 if the leader has given none.
    private(set) var id: Int32 = 0
    /// The epoch of the next request. With 0, the leader closes the session with `id` and opens another.
    private(set) var epoch: Int32 = 0
    /// The partitions that the leader has in the session.
    var members: Set<TopicIDPartition> = []

    /// Whether the next request has to name every partition.
    var isNew: Bool { epoch == 0 }

    /// Handles a response without an error. A leader whose session cache is full creates no session, so the next
    /// request is a full one again.
    mutating func handleResponse(id: Int32) {
        guard id != 0 else {
            self = FetchSession()
            return
        }
        self.id = id
        epoch = SessionEpoch.next(after: epoch)
    }

    /// The next request opens another session.
    mutating func reset() {
        epoch = 0
        members = []
    }
}
