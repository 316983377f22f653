import MartletBytes
import MartletKafkaClientCore
import MartletMirroring
import MartletRecords

/// Confirms that gaps hold only markers of transactions. A consumer does not show markers, so this fetches the batches again.
final class GapCheck {
    /// The offsets of one partition that are not known to be markers yet.
    struct Gaps {
        let partition: TopicPartition
        let exportedTopic: String
        var ranges: ArraySlice<Range<Int64>>
    }

    private static let fetchBytes: Int32 = 1 << 20

    private let source: Client
    private var remainingPartitions = 0
    private var completion: ((ExportTrouble?) -> Void)?

    init(source: Client) { self.source = source }

    /// - Parameter completion: is given nil if each offset is a marker. Without gaps it is called at once.
    func run(_ partitions: [Gaps], completion: @escaping (ExportTrouble?) -> Void) {
        guard !partitions.isEmpty else { return completion(nil) }
        self.completion = completion
        remainingPartitions = partitions.count
        for gaps in partitions { check(gaps) }
    }

    private func check(_ gaps: Gaps) {
        guard completion != nil else { return }
        guard let offset = gaps.ranges.first?.lowerBound else {
            remainingPartitions -= 1
            if remainingPartitions == 0 { completion.take()?(nil) }
            return
        }
        source.batches(of: gaps.partition, from: offset, atMost: Self.fetchBytes) { [self] result in
            switch result {
            case .success(let fetched): fetched.bytes.withUnsafeBytes { handle($0, for: gaps) }
            // The exporter has handed over the records that wait for this check, so it has to read them again.
            case .failure(let error): completion.take()?(.doubt("the source: \(error)"))
            }
        }
    }

    private func handle(_ records: UnsafeRawBufferPointer, for gaps: Gaps) {
        var rest = gaps
        var batches = RecordBatches(records)
        while let gap = rest.ranges.first, let batch = try? batches.next(), batch.isChecksumValid {
            let header = batch.header
            guard header.lastOffset >= gap.lowerBound else { continue }
            guard header.attributes.isControl, header.baseOffset <= gap.lowerBound else {
                let reason = TombstoneTracker.haltReason(gapAt: gap.lowerBound)
                completion.take()?(.lost("\(gaps.partition): \(reason)", exported: gaps.exportedTopic))
                return
            }
            if header.lastOffset < gap.upperBound - 1 {
                rest.ranges[rest.ranges.startIndex] = header.nextOffset..<gap.upperBound
            } else {
                rest.ranges.removeFirst()
            }
        }
        guard rest.ranges.first != gaps.ranges.first else {
            completion.take()?(.doubt("the source does not send the batches of \(gaps.partition) again"))
            return
        }
        check(rest)
    }
}
