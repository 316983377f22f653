/// Counts the built-in dead-letter topics of each worker against a limit.
///
/// Counting looks at every topic, and each partition whose letters wait asks once a second. So the counts are kept, together with the
/// topics that were admitted since then. Replace the value from time to time, since other shards create and remove topics too.
public struct LetterTopicCounts<Worker: Hashable> {
    public static var limit: Int { 1_000 }

    private var counts: [Worker: Int] = [:]
    private var admitted: Set<String> = []

    public init() {}

    /// Counts a topic that is about to be created, unless the worker has reached the limit.
    ///
    /// - Parameter countExisting: returns how many topics the worker has.
    public mutating func admit(_ topic: String, for worker: Worker, countExisting: () -> Int) -> Bool {
        guard !admitted.contains(topic) else { return true }
        let count = counts[worker] ?? countExisting()
        counts[worker] = count
        guard count < Self.limit else { return false }
        counts[worker] = count + 1
        admitted.insert(topic)
        return true
    }
}
