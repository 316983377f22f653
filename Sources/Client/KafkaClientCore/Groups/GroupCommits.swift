import Bytes

/// The offsets that a member has processed and not yet committed. One request at a time, so that a later commit cannot
/// overtake an earlier one.
struct GroupCommits {
    private var processed: [TopicPartition: Int64] = [:]
    private var isUnderWay = false
    /// The callbacks that wait until all processed offsets are committed.
    private var waiting: [() -> Void] = []

    mutating func processed(upTo offset: Int64, of partition: TopicPartition) { processed[partition] = offset }

    /// The partitions are not this member's any more.
    mutating func forget() { processed = [:] }

    enum Beginning {
        case nothingToStore
        /// A request is in flight; the caller continues after it, or after the next.
        case waits
        case store([TopicPartition: Int64])
    }

    /// - Parameter then: what goes on when everything is stored or cannot be; not kept where there is nothing to store.
    mutating func begin(_ then: @escaping () -> Void) -> Beginning {
        if !isUnderWay, processed.isEmpty { return .nothingToStore }
        waiting.append(then)
        guard !isUnderWay else { return .waits }
        isUnderWay = true
        return .store(processed)
    }

    /// A request has ended.
    ///
    /// - Returns: the callbacks that waited for it, and whether they need another one first.
    mutating func end(
        _ offsets: [TopicPartition: Int64], isStored: Bool
    ) -> (goOn: [() -> Void], isWantedAgain: Bool) {
        isUnderWay = false
        if isStored {
            for (partition, offset) in offsets where processed[partition] == offset { processed[partition] = nil }
        }
        // A failed commit is not retried for the waiters, which must not be held up.
        if isStored, !processed.isEmpty { return ([], true) }
        defer { waiting = [] }
        return (waiting, false)
    }
}
