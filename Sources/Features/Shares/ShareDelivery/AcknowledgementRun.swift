import MartletKafkaMessages
import MartletKafkaProtocol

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
    /// What becomes of the records.
    enum Action: Equatable, Sendable {
        case accept
        /// - Parameter delayMs: replaces the group's backoff, unless it is nil.
        case release(delayMs: Int64?)
        /// A release that does not count as a delivery.
        case withdraw
        case reject
        case renew
        /// An operator's action, which needs no lock.
        case resolve(DeadRecordAction)

        var isRedelivery: Bool { self == .resolve(.redeliver) || self == .resolve(.unblock) }
    }

    /// Acknowledgements as a request has them: with one type for all offsets, or with one for each.
    public struct Batch {
        let first: Int64
        let last: Int64
        let types: [Int8]
        let isUndelivered: Bool
        let releaseDelayMs: Int32
        let failureReason: String?

        /// Makes an unchecked batch for the offsets from `first` through `last`.
        ///
        /// - Parameters:
        ///   - isUndelivered: whether the records that it releases have reached no application.
        ///   - releaseDelayMs: how long the records that it releases wait. A negative number leaves that to the group.
        ///   - failureReason: why the records that it rejects or releases have failed. A long one is shortened.
        public init(
            first: Int64, last: Int64, types: [Int8], isUndelivered: Bool = false, releaseDelayMs: Int32 = -1,
            failureReason: String? = nil
        ) {
            self.first = first
            self.last = last
            self.types = types
            self.isUndelivered = isUndelivered
            self.releaseDelayMs = releaseDelayMs
            self.failureReason = failureReason?.isEmpty == true ? nil : failureReason.map(FailureReason.shortened)
        }

        /// Returns nil for a type that does not exist.
        fileprivate func action(for type: Int8) -> Action? {
            if let action = DeadRecordAction(rawValue: type) { return .resolve(action) }
            guard let type = AcknowledgeType(rawValue: type) else { return nil }
            switch type {
            case .gap, .accept: return .accept
            case .release where isUndelivered: return .withdraw
            case .release: return .release(delayMs: releaseDelayMs < 0 ? nil : Int64(releaseDelayMs))
            case .reject: return .reject
            case .renew: return .renew
            }
        }
    }

    var offsets: Range<Int64>
    let action: Action
    /// The message for the dead letters of the records that die of this acknowledgement.
    var failureReason: String?

    /// The offsets that the run wants to be delivered again; empty for any other action.
    public var redeliveredOffsets: Range<Int64> { action.isRedelivery ? offsets : 0..<0 }

    /// Returns the run without the redeliveries of these offsets.
    public func removingRedeliveries(of removed: Set<Int64>) -> [Self] {
        // An unblocking needs no help: it is refused for such a record.
        guard action == .resolve(.redeliver) else { return [self] }
        return offsets.filter { !removed.contains($0) }.map { Self(offsets: $0..<$0 + 1, action: action) }
    }

    /// Checks the batches of one partition, and joins neighbours with the same acknowledgement.
    ///
    /// - Parameter isSessionless: only such a request may have a `DeadRecordAction`.
    /// - Throws: INVALID_REQUEST unless the batches are in order, do not overlap, and have fitting types.
    public static func runs(of batches: [Batch], mayRenew: Bool, isSessionless: Bool) throws(ShareError) -> [Self] {
        var runs: [Self] = []
        var resolvedCount: Int64 = 0
        for batch in batches {
            let previousEnd = runs.last?.offsets.upperBound ?? 0
            guard previousEnd <= batch.first, batch.first <= batch.last, batch.last < .max else {
                throw ShareError(.invalidRequest)
            }
            guard batch.releaseDelayMs <= maximumReleaseDelayMs else { throw ShareError(.invalidRequest) }
            let hasOneType = batch.types.count == 1
            let offsetCount = batch.last - batch.first + 1
            guard hasOneType || batch.types.count == offsetCount else { throw ShareError(.invalidRequest) }
            for (offset, type) in zip(batch.first...batch.last, batch.types) {
                guard let action = batch.action(for: type), action != .renew || mayRenew else {
                    throw ShareError(.invalidRequest)
                }
                let end = hasOneType ? batch.last + 1 : offset + 1
                if case .resolve = action {
                    resolvedCount += end - offset
                    guard isSessionless, resolvedCount <= DeadRecordAction.maximumRecords else {
                        throw ShareError(.invalidRequest)
                    }
                }
                if let previous = runs.last, previous.action == action, previous.offsets.upperBound == offset,
                    previous.failureReason == batch.failureReason
                {
                    runs[runs.count - 1].offsets = previous.offsets.lowerBound..<end
                } else {
                    runs.append(Self(offsets: offset..<end, action: action, failureReason: batch.failureReason))
                }
            }
        }
        return runs
    }
}
