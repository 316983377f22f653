import MartletBugInjection

/// The number of entries that the write under way adds to each index file of a segment.
struct IndexFlush {
    /// This many entries are collected in memory before they are written.
    static var threshold: Int { Threshold.indexFlush.isSmall ? 2 : 64 }

    var offsetEntries: Int
    var timeEntries: Int
    var abortedTransactions: Int
}
