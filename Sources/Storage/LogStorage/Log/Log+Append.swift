import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletFiles
import MartletRecords

extension Log {
    /// Assigns offsets to a verified batch: checks it against the producer's earlier ones, writes offset and leader
    /// epoch into its header, and stages it. The batch's bytes must not change until the end of the tick.
    ///
    /// A follower's batch keeps its offsets and its leader epoch, and may leave a gap behind the one before;
    /// `leaderEpoch` is then the epoch of the leader that has sent it.
    public func append(
        _ bytes: UnsafeMutableRawBufferPointer, leaderEpoch: LeaderEpoch, now: WallTime, origin: AppendOrigin = .client
    ) -> AppendOutcome {
        guard failure == nil, !isTruncating else { return .rejected(.storage) }
        guard let batch = try? StorableBatch(bytes) else { return .rejected(.corruptMessage) }
        return append(batch, leaderEpoch: leaderEpoch, now: now, origin: origin)
    }

    /// The same for a batch of which the header was read already.
    public func append(
        _ batch: StorableBatch, leaderEpoch: LeaderEpoch, now: WallTime, origin: AppendOrigin = .client
    ) -> AppendOutcome {
        guard failure == nil, !isTruncating else { return .rejected(.storage) }
        if let error = limits(batch.header, origin) { return .rejected(error) }
        let baseOffset = origin.keepsOffsets ? batch.header.baseOffset : logEndOffset
        guard batch.header.hasPlausibleOffsets(from: baseOffset) else { return .rejected(.corruptMessage) }
        if origin.keepsOffsets, let error = misfit(batch.header, leaderEpoch, origin) { return .rejected(error) }
        let marker = batch.header.attributes.isControl ? EndTransactionMarker(controlBatch: batch.view) : nil
        if batch.header.hasProducerId {
            switch producers.verdict(on: batch.header, marker: marker, origin: origin) {
            case .accepted: break
            case .rejected(let error): return .rejected(error)
            case .duplicate(let known):
                producers.heardRetry(of: batch.header.producerId, at: now)
                return .duplicate(
                    AppendedBatch(
                        baseOffset: known.firstOffset, lastOffset: known.lastOffset, maxTimestamp: known.timestamp))
            }
        }
        var placed = batch
        if origin != .replication { placed.assign(baseOffset: baseOffset, partitionLeaderEpoch: leaderEpoch.rawValue) }
        prepareStaging(for: placed.header, now: now)
        stage(placed, marker: marker, origin: origin, now: now)
        return .appended(
            AppendedBatch(
                baseOffset: baseOffset, lastOffset: placed.header.lastOffset, maxTimestamp: placed.header.maxTimestamp))
    }

    /// Why a batch that has its offsets already cannot follow the log's last one.
    private func misfit(_ header: RecordBatchHeader, _ leaderEpoch: LeaderEpoch, _ origin: AppendOrigin) -> AppendError?
    {
        if header.baseOffset < logEndOffset {
            let isAcross = localStartOffset == logEndOffset && header.lastOffset >= logEndOffset
            return isAcross ? .beginsBeforeEmptyLog : .outOfOrderOffset
        }
        // Indexes cannot express more; no leader has so large a gap.
        guard header.lastOffset - logEndOffset <= Int64(UInt32.max) else { return .corruptMessage }
        let epoch = origin == .mirror ? leaderEpoch : LeaderEpoch(header.partitionLeaderEpoch)
        if epoch > leaderEpoch { return .wrongLeaderEpoch }
        guard let latest = epochs.latest, epoch < latest.epoch else { return nil }
        guard origin == .replication else { return .wrongLeaderEpoch }
        let areAllRecordsDeleted = logStartOffset == logEndOffset
        return areAllRecordsDeleted ? .divergesFromDeletedRecords : .wrongLeaderEpoch
    }

    private func limits(_ header: RecordBatchHeader, _ origin: AppendOrigin) -> AppendError? {
        if origin == .client, header.totalSize > configuration.maxMessageBytes { return .messageTooLarge }
        if Int64(header.totalSize) > configuration.segmentLimit, !origin.keepsOffsets { return .recordListTooLarge }
        return nil
    }

    /// Begins a new segment if the batch needs one. Afterwards the last staged write belongs to the active segment and
    /// can take the batch.
    @inline(__always)
    private func prepareStaging(for header: RecordBatchHeader, now: WallTime) {
        let mustRoll = needsRoll(for: header, now: now)
        let isTaken = isWriteInFlight && staged.count == 1
        guard mustRoll || isTaken || staged.isEmpty else { return }
        let before = savepoint
        let snapshot = mustRoll ? beginSegment(now: now) : nil
        let continuesWrite = isTaken && !mustRoll
        let offsetChecksums = continuesWrite ? staged[0].offsetChecksums : segments.active.offsetChecksums
        staged.append(
            StagedWrite(
                segment: segments.active.baseOffset, position: segments.active.size, before: before, snapshot: snapshot,
                offsetChecksums: offsetChecksums))
    }

    @inline(__always)
    private func stage(_ batch: StorableBatch, marker: EndTransactionMarker?, origin: AppendOrigin, now: WallTime) {
        let header = batch.header
        precondition(header.baseOffset >= logEndOffset, "a batch does not overlap the one before")
        let group = staged.count - 1
        staged[group].offsetChecksums.add(header, at: segments.active.size)
        segments.active.stage(batch, indexInterval: configuration.indexIntervalBytes, now: now)
        if header.baseOffset > logEndOffset { staged[group].hasGap = true }
        logEndOffset = header.nextOffset
        lastRecord.add(header, marker: marker, hasOpenTransactions: !producers.openTransactions.isEmpty)
        if epochs.assign(LeaderEpoch(header.partitionLeaderEpoch), startOffset: header.baseOffset) {
            syncState.dirty.leaderEpochs = true
        }
        if header.hasProducerId, marker != nil || !header.attributes.isControl {
            staged[group].replacedProducers += producers.evictIfFull(for: header.producerId, now: now)
            staged[group].replacedProducers.append((header.producerId, producers.entries[header.producerId]))
            let completed = producers.apply(header, marker: marker, from: source(of: header, origin), arrivalTime: now)
            if let completed, completed.isAborted {
                segments.active.abortedTransactions.append(AbortedTransaction(completed))
            }
        } else if header.isMirrorEnd {
            staged[group].replacedProducers += producers.forgetAll()
        }
        staged[group].append(UnsafeRawBufferPointer(batch.bytes))
    }

    @inline(__always)
    private func source(of header: RecordBatchHeader, _ origin: AppendOrigin) -> ProducerEntry.Source {
        switch origin {
        case .client: .client
        case .coordinator: .recentCopy
        case .replication: header.baseOffset < backlogEndOffset ? .backlog : .recentCopy
        case .mirror: .backlog
        }
    }

    /// When the newest records were written to this replica; nil if its disk has none.
    public var lastAppendTime: WallTime? {
        segments.segments.last { !$0.isEmpty }.map { WallTime(timestamp: $0.lastModified) }
    }

    private var savepoint: Savepoint {
        Savepoint(
            logEndOffset: logEndOffset, tail: segments.active.tail, transactions: producers.transactions,
            epochs: epochs)
    }
}

// MARK: - Rolling

extension Log {
    @inline(__always)
    private func needsRoll(for header: RecordBatchHeader, now: WallTime) -> Bool {
        if segments.active.isEmpty { return segments.active.relative(header.lastOffset) == nil }
        return segments.active.size + Int64(header.totalSize) > configuration.rollBytes
            || segments.active.offsetIndex.count >= configuration.indexCapacity(entrySize: OffsetIndexEntry.size)
            || segments.active.timeIndex.count >= configuration.indexCapacity(entrySize: TimeIndexEntry.size)
            || segments.active.relative(header.lastOffset) == nil
            || ageOfActive(at: header.maxTimestamp, now: now) > configuration.rollMs
                - (configuration.segmentJitterMs > 0 ? jitter : 0)
    }

    /// Measured by the records' timestamps, or by the clock if they have none.
    private func ageOfActive(at timestamp: Int64, now: WallTime) -> Int64 {
        if let first = segments.active.firstTimestamp, first >= 0, timestamp >= 0 { return timestamp - first }
        return now.ageMs(of: segments.active.createdAt.timestamp)
    }

    /// A part of `segment.jitter.ms`: different for each log and each segment, and the same after a restart.
    private var jitter: Int64 {
        let most = min(configuration.segmentJitterMs, configuration.rollMs)
        guard most > 0 else { return 0 }
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325 ^ UInt64(bitPattern: segments.active.baseOffset)
        for byte in directory.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        return Int64(hash % UInt64(most))
    }

    /// Begins a new segment in memory. Its file is created by the first write to it; the segment before does not change
    /// until that has succeeded. Returns the producers at the beginning of the new segment.
    private func beginSegment(now: WallTime) -> WaitingSnapshot {
        let snapshot = snapshotAtEnd(beginsSegment: true)
        segments.segments.append(Segment(baseOffset: logEndOffset, createdAt: now))
        return snapshot
    }

    /// Stages a roll without a batch, if compaction would otherwise wait for the next append. The write creates the file of
    /// the new segment, as after any roll. Returns whether it was staged.
    public func stageRollIfQuiet(now: WallTime) -> Bool {
        guard failure == nil, !isTruncating, staged.isEmpty, isActiveOverdue(now: now) else { return false }
        let before = savepoint
        let snapshot = beginSegment(now: now)
        staged.append(
            StagedWrite(
                segment: segments.active.baseOffset, position: 0, before: before, snapshot: snapshot,
                offsetChecksums: segments.active.offsetChecksums))
        return true
    }

    private func isActiveOverdue(now: WallTime) -> Bool {
        guard configuration.cleanupPolicy.contains(.compact), !segments.active.isEmpty else { return false }
        let createdAt = segments.active.createdAt.timestamp
        let first = segments.active.firstTimestamp.flatMap { $0 < 0 ? nil : $0 } ?? createdAt
        let limit = configuration.quietMs
        // Records with old timestamps are overdue at once. A load of them gets one segment an hour at most.
        guard now.ageMs(of: createdAt) > min(limit, 3_600_000) else { return false }
        return now.ageMs(of: min(first, segments.active.lastModified)) > limit
    }

    /// Begins a new segment while nothing is staged.
    func roll(now: WallTime) {
        precondition(staged.isEmpty, "a segment with staged batches is rolled by an append only")
        sealed(segments.segments.count - 1, with: beginSegment(now: now))
    }

    /// Called when the roll behind a segment cannot be reverted any more: the next sync completes its files.
    func sealed(_ index: Int, with snapshot: WaitingSnapshot) {
        precondition(index < segments.segments.count - 1, "a segment is sealed only when another one follows it")
        segments.segments[index].addTimeIndexEntry()
        segments.segments[index].isSealed = true
        segments.segments[index].needsSealing = true
        snapshots.add(snapshot)
    }
}

// MARK: - Reverting

extension Log {
    /// Reverts the staged writes from the one at index `first` on, the newest batch first.
    func revertStaged(from first: Int = 0) {
        guard first < staged.count else { return }
        let oldest = staged[first]
        for group in staged[first...].reversed() {
            for (id, entry) in group.replacedProducers.reversed()
            where !PlantedBug.failedWriteKeepsProducers.isOn { producers.revert(producerID: id, to: entry) }
            if group.snapshot != nil { segments.segments.removeLast() }
            segments.active.revert(to: group.before.tail)
        }
        logEndOffset = oldest.before.logEndOffset
        lastRecord = RecordsEnd(logEndOffset: logEndOffset)
        precondition(logEndOffset >= writtenOffset, "only batches that are not written are reverted")
        producers.revert(to: oldest.before.transactions)
        epochs = oldest.before.epochs
        // The savepoint may be older than the last deletion of records and the last write of the epochs' file.
        epochs.truncate(before: logStartOffset)
        syncState.dirty.leaderEpochs = true
        staged.removeSubrange(first...)
        generation += 1
    }
}
