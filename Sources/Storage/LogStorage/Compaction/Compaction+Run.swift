import MartletFiles
import MartletRecords

extension Compaction {
    /// - Throws: if the host cancels the compaction, a batch is damaged, or a file operation fails.
    public func run(
        _ options: CompactionOptions, _ host: some CompactionHost
    ) throws(CompactionError) -> CompactionResult {
        let scratch = CodecScratch()
        var map = OffsetMap(
            bytes: options.mapBytes, loadFactor: options.mapLoadFactor, keys: upTo - firstDirtyOffset,
            hasher: KeyHasher(secret: options.secret))
        let mappedEnd = try fill(&map, scratch, options, host)
        var cleaner = SegmentCleaner(self, mappedEnd: mappedEnd, scratch, options)
        var result = CompactionResult()
        var list = try disk { () throws(FileError) in try CompactedSegments(in: location) }
        // A segment without records is merged with the next group, even if that is full. Otherwise:
        //
        // 1. All records of twenty full segments are superseded. Each segment keeps the header of its last batch.
        // 2. A fetch reads one segment, so a consumer gets twenty responses without a record.
        // 3. librdkafka 2.16 doubles its fetch size after each, and reports MSG_SIZE_TOO_LARGE from the eleventh on.
        var emptied: Segment?
        for var group in groups(upTo: mappedEnd) {
            result.bytesBefore += group.totalSize
            if let emptied, canPrepend(emptied, to: group) {
                group.insert(emptied, at: 0)
                result.bytesAfter -= emptied.size
            }
            let outcome = try cleaner.clean(group, map, host)
            if let replacement = outcome.replacement { try replace(with: replacement, host) }
            let compacted = outcome.replacement?.segment ?? group[0]
            try disk { () throws(FileError) in try list.add(compacted, firstOffset: segments[0].baseOffset) }
            result.bytesAfter += compacted.size
            emptied = outcome.hasRecords ? nil : compacted
        }
        result.cleanedOffset = mappedEnd
        result.times = CompactionTimes(start: options.expiryTime, nextHorizon: cleaner.nextHorizon)
        result.isPartial = mappedEnd < upTo
        result.keys = map.count
        result.tableUse = Double(map.count * OffsetMap.slotSize) / Double(max(options.mapBytes, 1))
        return result
    }

    /// Adds the keys of all dirty records except those of aborted transactions. Returns the offset up to which the
    /// table had space.
    private func fill(
        _ map: inout OffsetMap, _ scratch: CodecScratch, _ options: CompactionOptions, _ host: some CompactionHost
    ) throws(CompactionError) -> Int64 {
        let transactions = CompactedTransactions(abortedTransactions)
        for var segment in segments where segment.nextOffset > firstDirtyOffset {
            var reader = try BatchReader(&segment, location, bufferSize: options.bufferBytes)
            var reported = 0
            while true {
                let position = reader.position
                guard let batch = try reader.next() else { break }
                if reader.bytesRead > reported {
                    guard host.advanced(by: reader.bytesRead - reported) else { throw .cancelled }
                    reported = reader.bytesRead
                }
                let header = batch.header
                if header.nextOffset <= firstDirtyOffset || header.attributes.isControl || header.recordCount == 0
                    || transactions.isAborted(header)
                {
                    continue
                }
                do {
                    if let end = try map.insertKeys(
                        batch, from: firstDirtyOffset, scratch, limit: options.maximumDecompressedSize)
                    {
                        return end
                    }
                } catch {
                    throw .corrupt(segment: segment.baseOffset, position: position)
                }
            }
        }
        return upTo
    }

    /// Groups of neighbouring segments that together fit into one.
    private func groups(upTo end: Int64) -> [[Segment]] {
        var groups: [[Segment]] = []
        var size: Int64 = 0
        var offsetEntries = 0
        var timeEntries = 0
        for segment in segments where segment.baseOffset < end {
            size += segment.size
            offsetEntries += segment.offsetIndex.count
            timeEntries += segment.timeIndex.count
            if let first = groups.last?.first, size <= configuration.rollBytes,
                offsetEntries <= configuration.indexCapacity(entrySize: OffsetIndexEntry.size),
                timeEntries <= configuration.indexCapacity(entrySize: TimeIndexEntry.size),
                first.canIndexOffsets(of: segment)
            {
                groups[groups.count - 1].append(segment)
            } else {
                groups.append([segment])
                size = segment.size
                offsetEntries = segment.offsetIndex.count
                timeEntries = segment.timeIndex.count
            }
        }
        return groups
    }

    private func canPrepend(_ segment: Segment, to group: [Segment]) -> Bool {
        // The headers of very many producers would be copied again for each group.
        guard segment.size <= group.totalSize else { return false }
        let canIndexPositions = segment.size + group.totalSize <= Int64(Int32.max)
        return canIndexPositions && group.allSatisfy(segment.canIndexOffsets)
    }

    private func replace(
        with replacement: SegmentReplacement, _ host: some CompactionHost
    ) throws(CompactionError) {
        do {
            try replacement.publish()
        } catch {
            replacement.withdraw()
            throw .file(error)
        }
        guard host.install(replacement) else { throw .cancelled }
        try disk(replacement.complete)
        host.completeReplacement(replacement)
    }

    private func disk<Value>(_ body: () throws(FileError) -> Value) throws(CompactionError) -> Value {
        do {
            return try body()
        } catch {
            throw .file(error)
        }
    }
}

extension Segment {
    /// Kafka's indexes store an offset as its distance from the base offset, in a signed number of 32 bits.
    fileprivate func canIndexOffsets(of later: Segment) -> Bool {
        later.nextOffset - 1 - baseOffset <= Int64(Int32.max)
    }
}

extension OffsetMap {
    /// Adds the keys of the batch's records from an offset on. Returns the offset of the first one for which there is
    /// no space.
    fileprivate mutating func insertKeys(
        _ batch: RecordBatchView, from start: Int64, _ scratch: CodecScratch, limit: Int
    ) throws -> Int64? {
        guard let compression = batch.header.attributes.compression else { throw CodecError.corrupt }
        defer { scratch.trim() }
        let bytes = try scratch.decompress(batch.storedRecords, compression, limit: limit)
        var records = RecordIterator(bytes, count: batch.header.recordCount)
        var hashes: [KeyHash?] = []
        var offsets: [Int64] = []
        while let record = try records.next() {
            let offset = batch.header.offset(of: record)
            guard offset >= start, let key = record.key else { continue }
            hashes.append(hash(key))
            offsets.append(offset)
            if hashes.count == BatchFilter.groupSize, let end = insert(&hashes, &offsets) { return end }
        }
        return insert(&hashes, &offsets)
    }

    private mutating func insert(_ hashes: inout [KeyHash?], _ offsets: inout [Int64]) -> Int64? {
        fetch(hashes)
        for case (let hash?, let offset) in zip(hashes, offsets) {
            if !insert(hash, offset: offset) { return offset }
        }
        hashes.removeAll(keepingCapacity: true)
        offsets.removeAll(keepingCapacity: true)
        return nil
    }
}
