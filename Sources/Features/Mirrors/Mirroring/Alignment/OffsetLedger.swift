import MartletBytes
import MartletClocks

/// Remembers which offsets a mirror has committed for one group, and decides which of the source's it commits next.
///
/// An offset that a consumer has committed in this cluster is only ever moved forward, and only when the group has
/// moved on at the source. The mirror's own offsets follow the source both ways.
public struct OffsetLedger {
    private var written: [TopicPartition: (offset: Int64, verifiedInEpoch: Int32?, at: MonotonicTime)] = [:]

    public init() {}

    /// Whether the source's offset is to be committed now. `committed` has to follow if that succeeds.
    ///
    /// - Parameters:
    ///   - present: the group's offset in this cluster; nil if it has none.
    ///   - hasOtherMetadata: whether the metadata of the two offsets differs. A redrive keeps its progress there, while its
    ///     offset stays at the first unsent letter.
    ///   - currentEpoch: the partition's leader epoch here. A new leader may have mirrored the same records again in its own
    ///     epoch. The committed epoch would then look like a truncation, so an unchanged offset is due again.
    ///   - renewalMs: the age at which an unchanged offset is committed again, so that it does not expire.
    public func isDue(
        _ offset: Int64, in partition: TopicPartition, present: Int64?, hasOtherMetadata: Bool = false,
        currentEpoch: Int32? = nil, renewalMs: Int64, now: MonotonicTime
    ) -> Bool {
        if present == offset, hasOtherMetadata { return true }
        guard let present, let last = written[partition] else { return present ?? .min <= offset }
        if present == last.offset {
            return offset != present || currentEpoch != last.verifiedInEpoch
                || now - last.at >= .milliseconds(renewalMs)
        }
        return present < offset && offset != last.offset
    }

    /// The same as `isDue` for the start offset of a share group. -1 stands for a deleted position.
    ///
    /// It follows every move at the source, even back behind what workers have finished here. A redrive or a reset at the
    /// source makes old jobs unfinished again, and a position that stayed ahead would skip them.
    public func isStartDue(_ offset: Int64, in partition: TopicPartition, present: Int64?) -> Bool {
        guard let present else { return offset >= 0 }
        return present != offset && written[partition]?.offset != offset
    }

    public mutating func committed(
        _ offset: Int64, in partition: TopicPartition, verifiedInEpoch: Int32? = nil, now: MonotonicTime
    ) {
        written[partition] = (offset, verifiedInEpoch, now)
    }
}

/// The ledgers of one mirror's groups. That of a group is dropped after a round that did not have the group.
public struct OffsetLedgers {
    private var ledgers: [String: OffsetLedger] = [:]
    /// The groups of the present round so far.
    private var received: Set<String> = []

    public init() {}

    public subscript(group: String) -> OffsetLedger {
        get { ledgers[group] ?? OffsetLedger() }
        _modify { yield &ledgers[group, default: OffsetLedger()] }
    }

    /// Notes the groups of one request.
    public mutating func receive(_ groups: [String], endsRound: Bool) {
        received.formUnion(groups)
        guard endsRound else { return }
        ledgers = ledgers.filter { received.contains($0.key) }
        received = []
    }
}
