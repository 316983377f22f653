import MartletBytes
import MartletMetadata

/// The logs that etcd has lost, and how much of each was recovered. Each of them has a controller epoch of its own.
struct FormerLogs: Sendable, Equatable {
    private static let capacity = 64

    /// The last recovered entry of each log, the oldest log first.
    private var ends: [AppliedEntry] = []

    init() {}

    init(_ bytes: [UInt8]) throws(StoredValueError) {
        ends = try StoredValue.decode(bytes) { (cursor) throws(DecodeError) in
            var ends: [AppliedEntry] = []
            while cursor.remaining > 0 { ends.append(try AppliedEntry(from: &cursor)) }
            return ends
        }
    }

    var encoded: [UInt8] {
        StoredValue.encode { for end in ends { end.encode(into: &$0) } }
    }

    func adding(_ end: AppliedEntry) -> FormerLogs {
        var logs = self
        logs.ends = Array(ends.suffix(FormerLogs.capacity - 1)) + [end]
        return logs
    }

    /// The last recovered entry of the log with this controller epoch.
    func end(ofGeneration epoch: Int32) -> AppliedEntry? { ends.last { $0.position.controllerEpoch == epoch } }

    /// The problem of a broker that has applied `known`, if that entry was not recovered.
    func problem(with known: AppliedEntry) -> EtcdLogProblem? {
        guard let end = end(ofGeneration: known.position.controllerEpoch),
            known != end, known.endOffset >= end.endOffset
        else { return nil }
        return .aheadOfRecovery(applied: known.position.offset, recovered: end.position.offset)
    }
}
