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
    public typealias Batch = (first: Int64, last: Int64, types: [Int8])

    var offsets: Range<Int64>
    let type: AcknowledgeType

    /// - Throws: INVALID_REQUEST unless the batches are in order, do not overlap, and have fitting types.
    public static func runs(of batches: [Batch], mayRenew: Bool) throws(ShareError) -> [Self] {
        var runs: [Self] = []
        for (first, last, types) in batches {
            guard runs.last?.offsets.upperBound ?? 0 <= first, first <= last, last < .max,
                types.count == 1 || types.count == last - first + 1
            else { throw ShareError(.invalidRequest) }
            for (offset, number) in zip(first...last, types) {
                guard let type = AcknowledgeType(rawValue: number), type != .renew || mayRenew else {
                    throw ShareError(.invalidRequest)
                }
                let end = (types.count == 1 ? last : offset) + 1
                if let previous = runs.last, previous.type == type, previous.offsets.upperBound == offset {
                    runs[runs.count - 1].offsets = previous.offsets.lowerBound..<end
                } else {
                    runs.append(Self(offsets: offset..<end, type: type))
                }
            }
        }
        return runs
    }
}
