import MartletKafkaMessages

/// The batches that one or several connections have produced in about the last minute.
package struct BatchSizes {
    private var batches = 0.0
    private var records = 0.0
    private var bytes = 0.0
    package private(set) var batchesPerSecond = 0.0

    /// Returns nil if the connections have produced nothing.
    package init?(_ connections: [DescribeUsageResponse.ConnectedClient]) {
        for connection in connections where connection.batches > 0 {
            batches += Double(connection.batches)
            records += Double(connection.batchRecords)
            bytes += Double(connection.batchBytes)
            // A connection that has just begun would otherwise have a high rate after a single batch.
            let seconds = max(Double(connection.recentMs) / 1_000, 1)
            batchesPerSecond += Double(connection.batches) / seconds
        }
        guard batches > 0 else { return nil }
    }

    package var recordsPerBatch: Double { records / batches }
    /// As they were sent, which may be compressed.
    package var bytesPerBatch: Double { bytes / batches }

    /// Whether fewer and larger batches would save work. A producer of few records has nothing to put together, and one
    /// of large records gains little.
    package var areTooSmall: Bool { batchesPerSecond >= 20 && recordsPerBatch < 10 && bytesPerBatch < 4_096 }
}
