import MartletBytes
import MartletFiles
public import MartletLogStorage
import MartletLogging
import MartletReplication

extension HostedPartition {
    public var repair: PartitionRepair { PartitionRepair(hosted: self) }
}

/// Replaces damaged records of a partition's log by those of another replica. The broker fetches the records.
public struct PartitionRepair {
    let hosted: HostedPartition

    private var resources: PartitionResources { hosted.resources }

    /// A read has met damage.
    ///
    /// - Returns: whether another replica is expected to have the records, so that the reader should try again.
    public func report(_ offsets: Range<Int64>) -> Bool {
        guard hosted.status.repair == .none else { return true }
        resources.log.error("corrupt records: these offsets cannot be read", metadata: metadata(offsets))
        resources.host.foundDamage(hosted)
        return hosted.status.repair != .none
    }

    /// Reads the segment that begins at `offset`, so that the log learns which of its records are damaged.
    func examine(from offset: Int64) {
        let log = hosted.log
        hosted.runQuery(log.read(from: max(offset, log.localStartOffset), maximumBytes: .max >> 1, upTo: .max)) { _ in
            if let offsets = log.corruptOffsets.first { _ = report(offsets) }
        }
    }

    /// Sets whether readers of damaged records get a retriable error.
    public func setExpected(_ isExpected: Bool) { hosted.status.repair = isExpected ? .copying : .none }

    /// Stores another replica's response to a fetch from `repair.nextOffset`. If that was the last part, the log has
    /// the records when `completion` runs.
    ///
    /// - Parameter completion: gets how far the repair is now; nil if it has failed, and its file is gone.
    public func append(_ records: [UInt8], into repair: SegmentRepair, completion: @escaping (SegmentRepair?) -> Void) {
        // The directory may belong to another topic by now.
        guard !hosted.replica.isClosed else { return completion(nil) }
        resources.runOnPool({ () -> SegmentRepair? in
            var repair = repair
            return (try? records.withUnsafeBytes { try repair.store($0) }) == true ? repair : nil
        }) { next in
            let fail = { resources.runOnPool({ repair.abandon() }) { completion(nil) } }
            guard let next else { return fail() }
            guard next.isComplete else { return completion(next) }
            replace(by: next) { $0 ? completion(next) : fail() }
        }
    }

    private func replace(by repair: SegmentRepair, completion: @escaping (Bool) -> Void) {
        guard hosted.status.move == .none, !hosted.replica.isClosed else { return completion(false) }
        enter(.replacing)
        resources.host.endCompaction(hosted) {
            PartitionTruncation(hosted, .repaired(repair), resources) { isReplaced in
                enter(.copying)
                if isReplaced {
                    resources.log.warning(
                        "corrupt records were replaced by those of another replica: check the disk",
                        metadata: metadata(repair.offsets))
                }
                completion(isReplaced)
            }.begin()
        }
    }

    private func enter(_ phase: RepairPhase) {
        hosted.status.repair = phase
        if !hosted.replica.isClosed { resources.host.repairChanged(hosted) }
    }

    private func metadata(_ offsets: Range<Int64>) -> LogMetadata {
        [
            "topic": "\(hosted.id.topic)", "partition": .init(hosted.id.partition), "first": .init(offsets.lowerBound),
            "end": .init(offsets.upperBound),
        ]
    }
}
