import Partitions

/// How many array elements a request may have. Larger requests are refused before anything is allocated for them: their connection
/// is closed.
struct RequestLimits {
    /// For requests about existing partitions: as many as there are topics and partitions, and some more for those that
    /// were deleted since the client last read the metadata.
    let partitions: Int
    /// For requests that name topics, which need not exist.
    let topics: Int

    /// For the requests in which another broker collects the partitions of many transactions.
    var transactions: Int { 2 * partitions + 20_000 }

    /// For requests that name transactional ids or producer ids.
    static let transactionalIDs = 200_000

    /// For requests that create topics, with their settings and assignments. `Controller.maximumPartitionsPerRequest`
    /// is a much lower limit.
    static let newTopics = 100_000

    /// For requests about settings, quotas, features or users.
    static let settings = 20_000

    /// How many settings one answer may describe.
    static let describedSettings = 35_000

    init(_ table: TopicTable) {
        partitions = table.count + table.partitionCount + 1_000
        topics = table.count + 20_000
    }
}
