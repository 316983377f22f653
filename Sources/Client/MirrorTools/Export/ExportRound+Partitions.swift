import MartletBytes
import MartletKafkaClientCore
import MartletMirroring

/// Whether a partition can be mirrored, and from where.
extension ExportRound {
    /// Behind a table's last record a mirrored topic has only markers and aborted records, unless somebody else has written there.
    func checkPartitions() throws {
        var new: [(pair: Pair, table: OffsetTable)] = []
        var tails: [TopicPartition: Range<Int64>] = [:]
        for pair in pairs {
            if let exported = exporter.exports[pair.partition] {
                try follow(pair, exported)
            } else {
                let table = try table(for: pair)
                new.append((pair, table))
                tails[export.targetName(of: pair.partition)] = pair.target.clamped(to: table.targetEnd..<Int64.max)
            }
        }
        var foreign: ExportTrouble?
        RangeReader.read(tails.mapValues(LogRange.unverified), client: export.target) { record, partition in
            foreign = .refusal(
                "\(partition) at the target has records that this mirror has not written, from offset \(record.offset) on",
                advice: """
                    Give the mirrored topics other names by --prefix, or leave \(partition.topic) out by --exclude.
                    Deleting it at the target has it mirrored anew, and loses those records: if clients have moved there, no other cluster has them.
                    """)
            return false
        } completion: { [self, new] result in
            step(ExportTrouble.target) { [self] in
                if let foreign { throw foreign }
                align(topics[...]) { [self] in
                    for (pair, table) in new { begin(pair, table) }
                    exportOffsets()
                }
            }(result)
        }
    }

    private func table(for pair: Pair) throws(ExportTrouble) -> OffsetTable {
        let name = export.targetName(of: pair.partition)
        let former = stored?[name]
        // Where topics have no ids, an empty log shows that the mirrored topic was deleted.
        guard let table = former, table.targetId.mayBe(pair.exported.id),
            !pair.exported.id.isZero || pair.target.upperBound > 0
        else {
            guard pair.exported.partitionCount <= pair.topic.partitionCount else {
                throw .lost("\(name.topic) has more partitions at the target than at the source", exported: name.topic)
            }
            return OffsetTable(
                sourceName: pair.topic.name, sourceId: pair.topic.id, targetId: pair.exported.id,
                position: pair.source.lowerBound, targetEnd: pair.target.lowerBound, replacing: former)
        }
        guard table.sourceName == pair.topic.name, table.sourceId.mayBe(pair.topic.id) else {
            throw .madeAnew(pair.topic.name, exported: name.topic)
        }
        guard table.position <= pair.source.upperBound else { throw shortness(of: pair, at: table.position) }
        guard table.targetEnd <= pair.target.upperBound else {
            throw .lost(
                "the target has lost records: \(name) ends at offset \(pair.target.upperBound), and was written up to \(table.targetEnd)",
                exported: name.topic)
        }
        return table
    }

    private func begin(_ pair: Pair, _ table: OffsetTable) {
        stored?[export.targetName(of: pair.partition)] = nil
        exporter.begin(pair.partition, table, sourceEnd: pair.source.upperBound, targetEnd: pair.target.upperBound)
        renewGuarantee(of: pair)
        read(pair, from: table.position)
    }

    private func renewGuarantee(of pair: Pair) {
        exporter.sourceResponded(
            end: pair.source.upperBound, of: pair.partition, retentionMs: pair.topic.tombstoneRetentionMs,
            sentAt: pair.requestedAt)
    }

    private func follow(_ pair: Pair, _ exported: RecordExporter.ExportedPartition) throws(ExportTrouble) {
        guard exported.table.sourceId.mayBe(pair.topic.id) else {
            throw .madeAnew(pair.topic.name, exported: pair.exported.name)
        }
        exporter.forget(pair.partition, below: pair.source.lowerBound)
        renewGuarantee(of: pair)
        guard outOfRange.contains(pair.partition) else { return }
        guard exported.read.position < pair.source.lowerBound else {
            throw shortness(of: pair, at: exported.read.position)
        }
        read(pair, from: exported.read.position)
    }

    private func read(_ pair: Pair, from position: Int64) {
        let start = pair.source.lowerBound
        if position < start {
            export.note(
                "\(pair.partition): the source deleted offsets \(position) to \(start - 1) before they were mirrored")
        }
        exporter.read(pair.partition, from: max(position, start))
    }

    private func shortness(of pair: Pair, at position: Int64) -> ExportTrouble {
        .lost(
            "the source has lost records: \(pair.partition) was mirrored up to offset \(position), and has become shorter",
            exported: pair.exported.name)
    }
}
