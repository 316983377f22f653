import KafkaMessages
import KafkaProtocol

/// Why a share request fails, as a whole or in one partition.
public struct ShareError: Error, Equatable {
    public let code: ErrorCode
    public let message: String?

    public init(_ code: ErrorCode, message: String? = nil) {
        self.code = code
        self.message = message
    }
}

/// Consecutive records with the same acknowledgement.
public struct AcknowledgementRun: Equatable, Sendable {
    /// Acknowledgements as a request has them: with one type for all offsets, or with one for each.
    public struct Batch {
        let first: Int64
        let last: Int64
        let types: [Int8]
        let isUndelivered: Bool

        /// Makes an unchecked batch for the offsets from `first` through `last`.
        ///
        /// - Parameter isUndelivered: whether the records that it releases have reached no application.
        public init(first: Int64, last: Int64, types: [Int8], isUndelivered: Bool = false) {
            self.first = first
            self.last = last
            self.types = types
            self.isUndelivered = isUndelivered
        }
    }

    var offsets: Range<Int64>
    let type: AcknowledgeType
    /// Whether it is a release that does not count as a delivery.
    let isWithdrawal: Bool

    /// Checks the batches of one partition, and joins neighbours with the same acknowledgement.
    ///
    /// - Throws: INVALID_REQUEST unless the batches are in order, do not overlap, and have fitting types.
    public static func runs(of batches: [Batch], mayRenew: Bool) throws(ShareError) -> [Self] {
        var runs: [Self] = []
        for batch in batches {
            let previousEnd = runs.last?.offsets.upperBound ?? 0
            guard previousEnd <= batch.first, batch.first <= batch.last, batch.last < .max else {
                throw ShareError(.invalidRequest)
            }
            let hasOneType = batch.types.count == 1
            let offsetCount = batch.last - batch.first + 1
            guard hasOneType || batch.types.count == offsetCount else { throw ShareError(.invalidRequest) }
            for (offset, number) in zip(batch.first...batch.last, batch.types) {
                guard let type = AcknowledgeType(rawValue: number), type != .renew || mayRenew else {
                    throw ShareError(.invalidRequest)
                }
                let end = hasOneType ? batch.last + 1 : offset + 1
                let isWithdrawal = type == .release && batch.isUndelivered
                if let previous = runs.last, previous.type == type, previous.isWithdrawal == isWithdrawal,
                    previous.offsets.upperBound == offset
                {
                    runs[runs.count - 1].offsets = previous.offsets.lowerBound..<end
                } else {
                    runs.append(Self(offsets: offset..<end, type: type, isWithdrawal: isWithdrawal))
                }
            }
        }
        return runs
    }
}
