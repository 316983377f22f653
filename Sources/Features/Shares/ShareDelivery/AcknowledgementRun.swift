import KafkaMessages
import KafkaProtocol

/// Why acknowledgements are refused.
public struct ShareError: Error, Equatable {
    public let code: ErrorCode
    public let message: String?

    public init(_ code: ErrorCode, _ message: String? = nil) { (self.code, self.message) = (code, message) }
}

/// Consecutive records with the same acknowledgement.
public struct AcknowledgementRun: Equatable, Sendable {
    /// As a request has it: with one type for all offsets, or with one for each.
    public struct Batch {
        let first: Int64
        let last: Int64
        let types: [Int8]
        let isUndelivered: Bool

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

    /// - Throws: INVALID_REQUEST unless the batches are in order, do not overlap, and have fitting types.
    public static func runs(of batches: [Batch], mayRenew: Bool) throws(ShareError) -> [Self] {
        var runs: [Self] = []
        for batch in batches {
            guard runs.last?.offsets.upperBound ?? 0 <= batch.first, batch.first <= batch.last, batch.last < .max,
                batch.types.count == 1 || batch.types.count == batch.last - batch.first + 1
            else { throw ShareError(.invalidRequest) }
            for (offset, number) in zip(batch.first...batch.last, batch.types) {
                guard let type = AcknowledgeType(rawValue: number), type != .renew || mayRenew else {
                    throw ShareError(.invalidRequest)
                }
                let end = (batch.types.count == 1 ? batch.last : offset) + 1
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
