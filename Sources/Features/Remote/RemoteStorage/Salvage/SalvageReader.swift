import MartletBytes
import MartletLogStorage
import MartletMetadata
import MartletRecords

/// What a partition loses by skipping the damage in the bucket.
public struct PartitionLoss: Sendable {
    /// In the order of their offsets.
    public fileprivate(set) var ranges: [(offsets: Range<Int64>, error: RemoteError)] = []
    /// The first offsets of the transactions that are aborted because their outcomes are not known.
    public fileprivate(set) var abortedTransactions: [Int64] = []
}

/// Reads the extents of a pointer in their order, and puts `FillerBatches` in the place of each damaged block. The plan of a
/// restore and its leaders both use it, so they come to the same result.
///
/// A lost block may have had markers, so the filler ends the transactions that are open before it. Otherwise:
///
/// 1. A transaction writes offset 5, and its abort marker is in the lost block.
/// 2. The producer's next transaction commits, and its marker makes offset 5 visible.
final class SalvageReader {
    struct Content {
        var batches: [UInt8] = []
        /// Whether the extent's object can stay as it is.
        var isIntact = true
    }

    private struct OpenTransaction {
        let producerID: Int64
        let producerEpoch: Int16
        let firstOffset: Int64
        /// Set if a lost block had fewer offsets than there were open transactions. The next marker then becomes an abort.
        var awaitsAbort = false
    }

    private struct Part {
        var offsets: Range<Int64>
        let batches: Result<[UInt8], RemoteError>
    }

    private(set) var loss = PartitionLoss()
    private let pointer: RemotePointer
    private let bucket: Bucket
    private var transactions: [Int64: OpenTransaction] = [:]
    private var leaderEpoch: LeaderEpoch = 0
    /// Why the manifest or a page cannot be read.
    private var listErrors: [ObjectRange: RemoteError] = [:]

    init(of pointer: RemotePointer, in bucket: Bucket) {
        self.pointer = pointer
        self.bucket = bucket
    }

    /// Whether a transaction that has to be aborted has no marker yet.
    var lacksMarkers: Bool { transactions.values.contains(where: \.awaitsAbort) }

    /// Takes the state of a log that already has the records before the first extent.
    ///
    /// The log does not show which of its open transactions await an abort, so the extents before its end are read once more.
    func resume(after log: RecoveringLogState, completion: @escaping RemoteCompletion<Void>) {
        leaderEpoch = max(leaderEpoch, log.lastEpoch)
        for producer in log.openTransactions {
            transactions[producer.id] = OpenTransaction(
                producerID: producer.id, producerEpoch: producer.epoch, firstOffset: producer.transactionStart ?? -1)
        }
        guard !transactions.isEmpty else { return completion(.success(())) }
        let earlier = SalvageReader(of: pointer, in: bucket)
        let replayed = orFail(completion) { [self] in
            for transaction in earlier.transactions.values where transaction.awaitsAbort {
                transactions[transaction.producerID]?.awaitsAbort = true
            }
            completion(.success(()))
        }
        earlier.readExtents(before: log.offsets.upperBound, completion: replayed)
    }

    private func readExtents(before end: Int64, completion: @escaping RemoteCompletion<Void>) {
        let discard = { [self] (extent: ManifestEntry, done: @escaping RemoteCompletion<Void>) in
            read(extent) { result in done(result.map { _ in }) }
        }
        let listed = orFail(completion) { (extents: [ManifestEntry]) in
            extents.compactMap { $0.clamped(to: 0..<end) }.forEach(limit: 1, discard, completion: completion)
        }
        listExtents(completion: listed)
    }

    // MARK: Reading

    /// Lists the extents. A manifest or a page that is damaged is in the result as an entry of the kind `page`.
    func listExtents(completion: @escaping RemoteCompletion<[ManifestEntry]>) {
        guard let location = pointer.manifest else { return completion(.success([])) }
        var whole = ManifestEntry(
            kind: .page, offsets: pointer.offsets, lastEpoch: pointer.lastEpoch, hasGaps: false, size: pointer.size,
            location: location)
        whole.index.lastStableOffset = -1
        let read = orFail(completion) { [self] (entries: [ManifestEntry]) in
            entries.map(limit: Bucket.parallelRequests, expand) { result in
                completion(result.map { Array($0.joined()) })
            }
        }
        // In another bucket than the right one, every object is missing.
        let identified = orFail(completion) { [self, whole] (_: StoreIdentity) in
            bucket.readManifest(at: location) { [self] in read(keeping(whole, ifDamaged: $0.map(\.entries))) }
        }
        bucket.readIdentity(of: location.object.store, completion: identified)
    }

    private func expand(_ entry: ManifestEntry, done: @escaping RemoteCompletion<[ManifestEntry]>) {
        guard entry.kind == .page, listErrors[entry.location] == nil else { return done(.success([entry])) }
        bucket.readExtents(ofPage: entry) { [self] in done(keeping(entry, ifDamaged: $0)) }
    }

    private func keeping(
        _ list: ManifestEntry, ifDamaged result: Result<[ManifestEntry], RemoteError>
    ) -> Result<[ManifestEntry], RemoteError> {
        guard case .failure(let error) = result, error.isDamage else { return result }
        listErrors[list.location] = error
        return .success([list])
    }

    /// Reads the next extent. It fails only if a request does.
    func read(_ extent: ManifestEntry, completion: @escaping RemoteCompletion<Content>) {
        let listed = orFail(completion) { [self] (aborts: [AbortedTransaction]?) in
            readParts(of: extent) { [self] result in completion(result.map { join($0, of: extent, aborts: aborts) }) }
        }
        guard let location = extent.abortsLocation else {
            return listed(.success(extent.index.abortCount == 0 ? [] : nil))
        }
        bucket.readAborts(at: location) { listed($0.isDamage ? .success(nil) : $0.map(Optional.some)) }
    }

    private func readParts(of extent: ManifestEntry, completion: @escaping RemoteCompletion<[Part]>) {
        if let error = listErrors[extent.location] {
            return completion(.success([Part(offsets: extent.offsets, batches: .failure(error))]))
        }
        let readBlock = { [self] (block: BlockLocation, done: @escaping RemoteCompletion<Part>) in
            readPart(block.offsets, at: block.range, completion: done)
        }
        let read = orFail(completion) { (whole: Part) in
            guard whole.batches.isDamage, !extent.index.blocks.isEmpty else { return completion(.success([whole])) }
            extent.blockLocations.map(limit: Bucket.parallelRequests, readBlock) {
                completion($0.map(Self.mergingDamage))
            }
        }
        readPart(extent.offsets, at: extent.location, completion: read)
    }

    private func readPart(
        _ offsets: Range<Int64>, at location: ObjectRange, completion: @escaping RemoteCompletion<Part>
    ) {
        bucket.getBatches(in: offsets, at: location) { result in
            if case .failure(let error) = result, !error.isDamage { return completion(.failure(error)) }
            completion(.success(Part(offsets: offsets, batches: result)))
        }
    }

    private static func mergingDamage(in parts: [Part]) -> [Part] {
        var merged: [Part] = []
        for part in parts {
            if let last = merged.last, last.batches.isDamage, part.batches.isDamage {
                merged[merged.count - 1].offsets = last.offsets.lowerBound..<part.offsets.upperBound
            } else {
                merged.append(part)
            }
        }
        return merged
    }

    // MARK: Filling

    /// - Parameter aborts: the transactions whose abort markers the extent had; nil if they are not known.
    private func join(_ parts: [Part], of extent: ManifestEntry, aborts: [AbortedTransaction]?) -> Content {
        var content = Content(isIntact: aborts != nil)
        for part in parts {
            switch part.batches {
            case .success(let bytes):
                bytes.withUnsafeBytes { memory in
                    var batches = RecordBatches(memory)
                    while let batch = try? batches.next() { add(batch, to: &content) }
                }
            case .failure(let error):
                loss.ranges.append((part.offsets, error))
                content.batches += fill(part.offsets, of: extent, aborts: aborts)
                content.isIntact = false
            }
        }
        return content
    }

    private func add(_ batch: RecordBatchView, to content: inout Content) {
        let header = batch.header
        let open = transactions[header.producerId]
        leaderEpoch = max(leaderEpoch, LeaderEpoch(header.partitionLeaderEpoch))
        let isMarker = EndTransactionMarker(controlBatch: batch) != nil
        if isMarker {
            transactions[header.producerId] = nil
        } else if header.attributes.isTransactional, !header.attributes.isControl, open == nil {
            transactions[header.producerId] = OpenTransaction(
                producerID: header.producerId, producerEpoch: header.producerEpoch, firstOffset: header.baseOffset)
        }
        guard isMarker, let open, open.awaitsAbort else { return content.batches.append(contentsOf: batch.bytes) }
        var filler = FillerBatches(at: header.baseOffset, leaderEpoch: leaderEpoch)
        filler.add(marker: Self.marker(.abort, of: open, timestamp: header.maxTimestamp))
        content.batches += filler.bytes
        content.isIntact = false
    }

    private func fill(_ offsets: Range<Int64>, of extent: ManifestEntry, aborts: [AbortedTransaction]?) -> [UInt8] {
        if offsets.upperBound == extent.offsets.upperBound { leaderEpoch = max(leaderEpoch, extent.lastEpoch) }
        var filler = FillerBatches(at: offsets.lowerBound, leaderEpoch: leaderEpoch)
        for transaction in transactions.values.sorted(by: { $0.firstOffset < $1.firstOffset }) {
            let isStillOpen = transaction.firstOffset == extent.index.lastStableOffset && !extent.index.blocks.isEmpty
            if isStillOpen { continue }
            let hasRoom = filler.endOffset < offsets.upperBound
            let outcome = hasRoom ? outcome(of: transaction, in: extent, aborts: aborts) : nil
            if outcome == nil, !transaction.awaitsAbort { loss.abortedTransactions.append(transaction.firstOffset) }
            if hasRoom {
                let timestamp = max(extent.index.maxTimestamp, 0)
                filler.add(marker: Self.marker(outcome ?? .abort, of: transaction, timestamp: timestamp))
                transactions[transaction.producerID] = nil
            } else {
                transactions[transaction.producerID]?.awaitsAbort = true
            }
        }
        filler.advance(to: offsets.upperBound)
        return filler.bytes
    }

    /// How a transaction has ended within an extent; nil if the extent's index does not prove that.
    private func outcome(
        of transaction: OpenTransaction, in extent: ManifestEntry, aborts: [AbortedTransaction]?
    ) -> EndTransactionMarker.Outcome? {
        let first = transaction.firstOffset
        // The index may have a later first offset for a transaction that began before the bucket's records.
        let hasEnded = first >= pointer.offsets.lowerBound && first < extent.index.lastStableOffset
        guard hasEnded, !transaction.awaitsAbort, let aborts else { return nil }
        let isAborted = aborts.contains { aborted in
            aborted.producerID == transaction.producerID && aborted.firstOffset <= first && first <= aborted.lastOffset
        }
        return isAborted ? .abort : .commit
    }

    private static func marker(
        _ outcome: EndTransactionMarker.Outcome, of transaction: OpenTransaction, timestamp: Int64
    ) -> Buffer {
        EndTransactionMarker(outcome, coordinatorEpoch: 0).batch(
            producerId: transaction.producerID, producerEpoch: transaction.producerEpoch, timestamp: timestamp)
    }
}
