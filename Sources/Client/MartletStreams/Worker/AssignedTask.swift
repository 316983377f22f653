import FoundationEssentials
import MartletClient
import MartletClocks

/// A task whose input partitions all belong to this worker.
final class AssignedTask {
    enum State {
        /// Other tasks are being restored first.
        case waiting
        /// Its stores read their changelogs, beside the work of the running tasks.
        case restoring(Task<Void, Never>)
        case failed(any Error)
        /// Its stores are up to date, and have the meaning that the topology gives them. The session has yet to start it.
        case restored
        case running
    }

    let task: StreamTask
    private(set) var state = State.waiting
    /// Where each input has to be read again if a transaction is aborted. An input is missing before its first fetch.
    var committedPositions: [TopicPartition: LogPosition] = [:]
    /// Whether it has to commit its positions even if they have not moved. The first fetch may have passed deleted records
    /// or markers of transactions, which a `GroupBacklog` would otherwise await for ever.
    var needsFirstCommit = false
    /// Whether it waits for its turn in the session.
    var isPending = false
    /// The inputs that are not fetched for now. The client's thread reads this.
    private let throttled = Shared<Set<TopicPartition>>([])

    init(_ task: StreamTask) { self.task = task }

    var isRunning: Bool { if case .running = state { true } else { false } }
    var isRestoring: Bool { if case .restoring = state { true } else { false } }
    var isRestored: Bool { if case .restored = state { true } else { false } }

    /// Stops the fetching of the inputs that have more than `limit` bytes waiting, or of all until the task runs.
    func updateThrottles(of consumer: KafkaConsumer, limit: Int) {
        for input in task.inputs {
            let partition = input.partition
            let isFull = !isRunning || input.size > limit
            let hasChanged = throttled.withLock { isFull ? $0.insert(partition).inserted : $0.remove(partition) != nil }
            if hasChanged {
                consumer.throttle(partition) { [throttled] in throttled.withLock { $0.contains(partition) } }
            }
        }
    }

    // MARK: Restoring

    /// - Parameter cacheBytes: how much of a store is gathered in memory before it is saved.
    func startRestoring(on worker: isolated Worker, cacheBytes: Int) {
        state = .restoring(
            Task {
                do {
                    for store in task.stores { try await restore(store, client: worker.client, cacheBytes: cacheBytes) }
                    try await task.verifyStores()
                    try await task.verifyBlankStores(client: worker.client)
                    state = .restored
                } catch let error as KafkaError where error.code == .offsetOutOfRange {
                    state = .failed(StreamsError(.changelogTruncated, error.message))
                } catch {
                    state = .failed(error)
                }
            })
    }

    func startRunning() { state = .running }

    func stopRestoring() async {
        guard case .restoring(let restoration) = state else { return }
        restoration.cancel()
        await restoration.value
    }

    /// Reads a store's changelog up to its present end.
    ///
    /// That includes all that the previous owner has committed. It had written its records before it sent its offsets, and
    /// the group has waited for the outcome of those before it assigned the inputs. A transaction that is still open
    /// cannot commit any more, and the reading waits for its abort.
    private func restore(_ store: PartitionStore, client: KafkaClient, cacheBytes: Int) async throws {
        let start = currentTime()
        func reset(because reason: String) throws {
            if store.checkpoint.lastRecord != nil {
                let metadata = ["changelog": "\(store.partition)", "reason": reason]
                client.reporter.log(.warning, "the local copy of a store is discarded", metadata)
            }
            try store.reset(now: start)
        }
        if let reason = store.reasonToReset(now: start) { try reset(because: reason) }
        var count = try await readChangelog(of: store, client: client, cacheBytes: cacheBytes)
        if count == nil {
            try reset(because: "the changelog lacks its last record, after a compaction or a loss of records")
            count = try await readChangelog(of: store, client: client, cacheBytes: cacheBytes)
        }
        guard let count else {
            throw StreamsError(.changelogTruncated, "\(store.partition) has lost records while it was read")
        }
        try store.finishRestoring(startedAt: start, now: currentTime())
        client.reporter.log(
            .info, "a store is restored", ["changelog": "\(store.partition)", "records": "\(count)"])
    }

    /// Applies the records behind the checkpoint, and returns their number.
    ///
    /// It returns nil if the changelog loses records meanwhile, or does not have the checkpoint's own record.
    /// Comparing offsets would not be enough:
    ///
    /// 1. This worker saves its store at offset 100, and stops.
    /// 2. The cluster is restored from a backup that ends at offset 80.
    /// 3. Another worker writes the changelog up to offset 120.
    private func readChangelog(of store: PartitionStore, client: KafkaClient, cacheBytes: Int) async throws -> Int? {
        var reading = client.configuration.consumer
        reading.isolation = .readCommitted
        reading.offsetReset = .earliest
        let last = store.checkpoint.lastRecord
        reading.start = last.map { .offset($0.offset) } ?? .earliest
        return try await client.withConsumer(.partitions([store.partition], untilEnd: true), configuration: reading) {
            consumer in
            if let last {
                let first = try await consumer.records.next()
                guard let first, ChangelogPosition(of: first) == last else { return nil }
            }
            var count = 0
            for try await event in consumer.events {
                // The only other event is a reset of the offset. The store then has records that the log has lost.
                guard case .records(let batch) = event else { return nil }
                for record in batch { try store.restore(record) }
                count += batch.count
                if store.cacheSize > cacheBytes { try store.save(emptyingCache: true) }
                await Task.yield()
            }
            return count
        }
    }
}

/// Milliseconds since 1970.
func currentTime() -> WallTime { WallTime(timestamp: Date().milliseconds ?? 0) }
