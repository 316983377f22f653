import MartletPlainText

/// How unevenly the records and bytes of an analysis are spread over the partitions.
package struct PartitionSkew {
    /// How one quantity is spread.
    package struct Spread {
        private let amounts: [Int32: Double]
        private let total: Double
        let largestPartition: Int32
        let smallestPartition: Int32

        /// Returns nil if there is nothing to spread.
        fileprivate init?(_ amounts: [Int32: Double]) {
            let inOrder = amounts.sorted { $0.key < $1.key }
            guard let largest = inOrder.max(by: { $0.value < $1.value }), largest.value > 0,
                let smallest = inOrder.min(by: { $0.value < $1.value })
            else { return nil }
            self.amounts = amounts
            total = inOrder.reduce(0) { $0 + $1.value }
            largestPartition = largest.key
            smallestPartition = smallest.key
        }

        /// The partition's part of the whole, from 0 to 1.
        package func share(of partition: Int32) -> Double { amounts[partition, default: 0] / total }

        /// The partition's amount as a multiple of the average.
        func ratio(of partition: Int32) -> Double { share(of: partition) * Double(amounts.count) }

        var hasLargePartition: Bool { ratio(of: largestPartition) >= 1.25 }
        var hasSmallPartition: Bool { ratio(of: smallestPartition) <= 0.5 }
    }

    /// A key with this part of the largest partition is named as a cause.
    private static let dominantKeyShare = 0.25

    /// Nil if there are no records.
    package let records: Spread?
    /// Nil also while a partition with records has not been read.
    package let bytes: Spread?
    private let analysis: TopicAnalysis

    /// What was read of a partition is scaled to all its offsets, so reading only a part does not distort the skew.
    package init(_ analysis: TopicAnalysis) {
        self.analysis = analysis
        let partitions = analysis.partitions
        records = Spread(partitions.mapValues { $0.scaled($0.records) ?? Double($0.offsetCount) })
        let sizes = partitions.compactMapValues { $0.scaled($0.bytes) }
        bytes = sizes.count == partitions.count ? Spread(sizes) : nil
    }

    var isEven: Bool {
        [records, bytes].allSatisfy { $0?.hasLargePartition != true } && records?.hasSmallPartition != true
    }

    /// The skew in a few sentences.
    package var summary: String {
        guard let records else { return "There are no records." }
        guard analysis.partitions.count > 1 else { return "There is only one partition." }
        let sentences = [describeLargest(records), describeDominantKey(records), describeSmallest(records), sizeRemark]
        return sentences.compactMap(\.self).joined(separator: " ")
    }

    private func describeLargest(_ records: Spread) -> String {
        let partition = records.largestPartition
        let ratio = "\(tenths(records.ratio(of: partition))) times the average"
        if records.hasLargePartition {
            let share = percentText(records.share(of: partition))
            return "The records are spread unevenly: partition \(partition) has \(share) of them, \(ratio)."
        }
        if records.hasSmallPartition { return "The records are spread unevenly." }
        return "The records are spread evenly: the largest partition has \(ratio)."
    }

    private func describeDominantKey(_ records: Spread) -> String? {
        let partition = records.largestPartition
        let key = analysis.frequentKeys.top.first { $0.isInOnePartition && $0.partition == partition }
        guard records.hasLargePartition, let key, let read = analysis.partitions[partition]?.records else { return nil }
        let share = Double(key.count) / Double(read)
        guard share >= Self.dominantKeyShare else { return nil }
        return "One key has \(percentText(share)) of the records that were read there."
    }

    private func describeSmallest(_ records: Spread) -> String? {
        let emptyCount = analysis.partitions.keys.count { records.share(of: $0) == 0 }
        if emptyCount > 1 {
            return "\(grouped(emptyCount)) of \(grouped(analysis.partitions.count)) partitions are empty."
        }
        let partition = records.smallestPartition
        if emptyCount == 1 { return "Partition \(partition) is empty." }
        guard records.hasSmallPartition else { return nil }
        return "Partition \(partition) has only \(percentText(records.share(of: partition)))."
    }

    /// Names a partition with many bytes, unless its number of records has been named already.
    private var sizeRemark: String? {
        guard let bytes, let records, bytes.hasLargePartition else { return nil }
        let partition = bytes.largestPartition
        if records.hasLargePartition, records.largestPartition == partition { return nil }
        return "Partition \(partition) has \(percentText(bytes.share(of: partition))) of the bytes."
    }
}

extension TopicAnalysis.Partition {
    /// Estimates an amount for all offsets from that of the scanned ones. Returns nil if none of them was read.
    fileprivate func scaled(_ amount: Int64) -> Double? {
        if offsetCount == 0 { return 0 }
        guard scannedCount > 0 else { return nil }
        return Double(amount) * Double(offsetCount) / Double(scannedCount)
    }
}

/// A fraction as readable text: `62.5 %`.
package func percentText(_ fraction: Double) -> String { "\(tenths(fraction * 100)) %" }
