import MartletAdminCore
import MartletBrokerCore
import MartletBugInjection
import MartletBytes
import MartletConfiguration
import MartletFiles
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletMirroring
import MartletPartitions
import MartletRecords
import MartletReplication
import MartletRuntime

/// Fetches the partitions of one mirror that one shard leads. `PartitionMirror` decides; this sends the requests, one
/// fetch at a time to each source broker, and passes the responses to the logs.
final class MirrorFetcher {
    /// The dependencies shared by the fetchers of a shard.
    struct Environment {
        let links: SocketClientLoop
        let writer: PartitionWriter
        let checkpoints: MirrorCheckpoints
        let verifier: MirrorVerifier
        let scratch = CodecScratch()
    }

    /// One partition of a fetch request.
    private struct PartitionFetch {
        let partition: MirroredPartition
        let offset: Int64
    }

    /// The requests that one step finds necessary.
    private struct Plan {
        var needingBounds: [MirroredPartition] = []
        var fetchesByBroker: [Int32: [PartitionFetch]] = [:]
        /// The source brokers with a partition that is left out until the verifier has caught up.
        var brokersAwaitingVerifier: Set<Int32> = []
        /// When the next step is due, if no response comes before.
        var wakeTime = MonotonicTime.distantFuture
    }

    private typealias ListedOffsets = [TopicPartition: Result<ListedOffset, ClientError>]

    /// How much unused time of the rate limit a fetcher may make up for.
    private static let burstNanoseconds: Int64 = 100_000_000
    private static let responseBytes: Int64 = 4 << 20
    private static var partitionBytes: Int32 { Threshold.mirrorFetch.isSmall ? 2_048 : 1 << 20 }
    /// Nothing is fetched while more bytes wait for the disk.
    private static var unstoredLimit: Int { Threshold.mirrorFetch.isSmall ? 1_024 : 16 << 20 }

    let settings: MirrorSettings
    var partitions: [MirroredPartition] = [] {
        didSet {
            resting.wakeAll()
            awakePartitions = partitions
            scheduleStep()
        }
    }
    /// Those that do not rest. The most recently served come last, because a broker fills its response in this order.
    private(set) var awakePartitions: [MirroredPartition] = []
    /// This shard's part of the mirror's limit.
    var bytesPerSecond: Int64?

    private let client: Client
    private let environment: Environment
    /// Whether the mirrored topics have the source's `delete.retention.ms`.
    private let hasSourceRetention: Bool
    /// The source brokers with a fetch in flight.
    private var busyBrokers: Set<Int32> = []
    private var unstoredBytes = 0
    /// The room on the disk that has last taken or stored records of this fetcher.
    private var diskRoom: DiskRoom?
    private var throttledUntil = MonotonicTime(nanoseconds: 0)
    private var isStepScheduled = false
    private var wakeTimer: DeadlineToken?
    private var isClosed = false
    private(set) lazy var resting = RestingPartitions(client: client, loop: loop) { [weak self] partition in
        self?.awakePartitions.append(partition)
        self?.scheduleStep()
    }

    init(_ settings: MirrorSettings, of mirror: String, node: NodeID, environment: Environment) throws(InvalidMirror) {
        self.settings = settings
        self.environment = environment
        hasSourceRetention = settings.topicOverrides[TopicKey.deleteRetentionMs.name] == nil
        client = try Client(source: settings, of: mirror, node: node, callTimeout: .seconds(2), on: environment.links)
        client.observeMetadata(for: self) { [weak self] in self?.scheduleStep() }
    }

    private var loop: EventLoop { environment.writer.loop }
    private var checkpoints: MirrorCheckpoints { environment.checkpoints }

    /// Like a follower, it waits for a full backlog only until its own records are stored.
    private var isWaitingForDisk: Bool {
        unstoredBytes >= Self.unstoredLimit || unstoredBytes > 0 && diskRoom?.isFull == true
    }

    private func position(of partition: MirroredPartition) -> PartitionMirror.Position {
        let log = partition.hosted.log
        if PlantedBug.slowMirrorDoesNotProbe.isOn, partition.mirroring.isFollowing {
            return .init(start: log.logStartOffset, end: log.logEndOffset)
        }
        return partition.position(now: loop.wallTime, hasSourceRetention: hasSourceRetention)
    }

    /// Stops fetching. Responses in flight are ignored, and the partitions' next fetcher checks the source again.
    func close() {
        isClosed = true
        resting.wakeAll()
        client.close()
        if let wakeTimer { loop.cancel(wakeTimer) }
        for partition in partitions {
            partition.mirroring.distrust()
            partition.hasRequestInFlight = false
        }
    }

    // MARK: Steps

    /// Sends the requests that the partitions need, once, at the end of this tick.
    func scheduleStep() {
        guard !isStepScheduled, !isClosed else { return }
        isStepScheduled = true
        environment.links.atEndOfTick { [self] in
            isStepScheduled = false
            if !isClosed { step() }
        }
    }

    private func step() {
        let isThrottled = throttledUntil > loop.now
        var plan = Plan()
        if isThrottled { plan.wakeTime = throttledUntil }
        for partition in awakePartitions where partition.isReadyForRequest { add(partition, to: &plan) }
        if !resting.isEmpty { awakePartitions.removeAll { $0.watch != nil } }

        if !plan.needingBounds.isEmpty { requestBounds(of: plan.needingBounds) }
        if !isThrottled, !isWaitingForDisk {
            for (broker, fetches) in plan.fetchesByBroker {
                send(fetches, to: broker, isOtherPartitionWaiting: plan.brokersAwaitingVerifier.contains(broker))
            }
        }
        if let wakeTimer { loop.cancel(wakeTimer) }
        wakeTimer = nil
        if plan.wakeTime != .distantFuture {
            wakeTimer = loop.schedule(at: plan.wakeTime) { [weak self] in self?.scheduleStep() }
        }
    }

    /// Adds the request that a partition needs to the plan. A read of the local log begins at once.
    private func add(_ partition: MirroredPartition, to plan: inout Plan) {
        let isBackingOff = partition.retryAt > loop.now
        let canContinue = isBackingOff ? false : revalidate(partition)
        guard canContinue else {
            let retryAt = max(partition.retryAt, loop.now + .milliseconds(1))
            plan.wakeTime = min(plan.wakeTime, retryAt)
            return
        }
        let log = position(of: partition)
        switch partition.mirroring.need(at: log) {
        case .bounds: plan.needingBounds.append(partition)
        case .lastBatch: readLastBatch(of: partition)
        case .records(let offset):
            guard let leader = client.metadata.leader(of: partition.source)?.nodeId else { return }
            let epoch =
                partition.storesSourceEpoch ? client.metadata.partition(partition.source)?.epochAmongReplicas : nil
            partition.tombstones.willRead(from: leader, leaderEpoch: epoch ?? -1, hasRecords: !log.isEmpty)
            guard !partition.tombstones.mustStoreGuarantee else { return }
            if partitions.count >= RestingPartitions.minimumPartitions, resting.accepts(partition) {
                resting.add(partition, wanted: wantedRecords(of: partition, from: offset), leader: leader)
            } else if partition.unverifiedBytes > MirrorVerifier.backlog {
                plan.brokersAwaitingVerifier.insert(leader)
            } else if !busyBrokers.contains(leader) {
                plan.fetchesByBroker[leader, default: []].append(PartitionFetch(partition: partition, offset: offset))
            }
        }
    }

    /// Reacts to changes of the source's metadata and of the local log. Returns false if that halts or fails the
    /// partition.
    private func revalidate(_ partition: MirroredPartition) -> Bool {
        let source = partition.source
        let mirroredID = partition.topic.sourceID
        // An id is zero if the source is too old to have topic ids.
        if let id = client.metadata.topics[source.topic]?.id, !id.isZero, !mirroredID.isZero, id != mirroredID {
            checkpoints.halt(partition, reason: "the source's topic was deleted and made anew")
            return false
        }
        if let obstacle = partition.hosted.mirrorAppender.obstacle {
            checkpoints.retryLater(partition, reason: "this cluster takes no records: \(obstacle)")
            return false
        }
        // After an unclean election, the source's new leader may have other records at offsets that were mirrored.
        let hasLeader = client.metadata.leader(of: source) != nil
        if !hasLeader || client.metadata.partition(source)?.leaderEpoch != partition.sourceEpoch {
            partition.mirroring.distrust()
        }
        return true
    }

    // MARK: Checking the source

    /// Requests the offsets at which the source's logs start, and then those at which they end.
    private func requestBounds(of unchecked: [MirroredPartition]) {
        for partition in unchecked { partition.hasRequestInFlight = true }
        listOffsets(at: .earliest, of: unchecked) { [self] starts in
            listOffsets(at: .latest, of: unchecked) { [self] ends in
                for partition in unchecked {
                    partition.hasRequestInFlight = false
                    guard partition.isMirroring, let start = starts[partition.source], let end = ends[partition.source]
                    else { continue }
                    do throws(ClientError) {
                        try handleBounds(start: start.get().offset, end: end.get().offset, of: partition)
                    } catch {
                        // The client would ignore lower leader epochs, which a source has after it was restored from a
                        // backup.
                        if error.code == .broker(.unknownLeaderEpoch) { client.forget(topic: partition.source.topic) }
                        checkpoints.retryLater(partition, reason: "\(error)")
                    }
                }
                scheduleStep()
            }
        }
    }

    private func listOffsets(
        at position: StartPosition, of partitions: [MirroredPartition], completion: @escaping (ListedOffsets) -> Void
    ) {
        let positions = Dictionary(partitions.map { ($0.source, position) }) { first, _ in first }
        client.listOffsets(positions, waitsForPartitions: false) { [self] offsets in
            if !isClosed { completion(offsets) }
        }
    }

    private func handleBounds(start: Int64, end: Int64, of partition: MirroredPartition) {
        partition.sourceEpoch = client.metadata.partition(partition.source)?.leaderEpoch ?? -1
        partition.progress.sourceResponded(end: end, now: loop.now)
        partition.confirmedRetentionMs = nil
        partition.idleSource = nil
        let canContinue = revalidate(partition)
        guard canContinue else { return }
        let verdict = partition.mirroring.receive(
            sourceStart: start, end: end, at: position(of: partition), now: loop.now)
        apply(verdict, to: partition)
    }

    /// Asks the partition's leader, since each broker of the source may have its own defaults.
    private func requestRetention(of partition: MirroredPartition) {
        partition.hasRequestInFlight = true
        let name = partition.source.topic
        let leader = client.metadata.leader(of: partition.source).map { Destination.node($0.nodeId) }
        client.admin.settings.describe(of: [.topic(name)], at: leader) { [self] results in
            guard !isClosed else { return }
            partition.hasRequestInFlight = false
            scheduleStep()
            guard partition.isMirroring, let result = results.first else { return }
            switch result {
            case .success(let settings):
                var topic = SourceTopic(name: name, id: .zero, partitionCount: 0, replicationFactor: 0)
                for setting in settings { topic.settings[setting.name] = setting.value }
                partition.confirmedRetentionMs = topic.tombstoneRetentionMs
            case .failure(let error): checkpoints.retryLater(partition, reason: "\(error)")
            }
        }
    }

    /// Reads the last batch of the local log, which the next fetch compares with the source's.
    private func readLastBatch(of partition: MirroredPartition) {
        let hosted = partition.hosted
        let end = hosted.log.logEndOffset
        partition.hasRequestInFlight = true
        if hosted.log.localStartOffset == end {
            // The last batch is only in the bucket. The first attempt begins its download, and a later one finds it.
            let batch = hosted.tiering.batch(at: end - 1)
            return loop.perform { [self] in handleLastBatch(batch, of: partition, logEndOffset: end) }
        }
        hosted.runQuery(hosted.log.read(from: end - 1, maximumBytes: 1, upTo: end)) { [self] found in
            guard case .success(.bytes(let read)) = found else {
                handleLastBatch(nil, of: partition, logEndOffset: end)
                return
            }
            loop.run(on: environment.writer.pool) {
                try? read.segment.file.withStoredBytes(at: read.position, count: read.count) { Array($0) }
            } completion: { [self] bytes in
                handleLastBatch(bytes, of: partition, logEndOffset: end)
            }
        }
    }

    /// Passes the batch on, unless the read has failed, or the log no longer ends at `logEndOffset`.
    private func handleLastBatch(_ bytes: [UInt8]?, of partition: MirroredPartition, logEndOffset: Int64) {
        guard !isClosed else { return }
        partition.hasRequestInFlight = false
        scheduleStep()
        let fingerprint = bytes?.withUnsafeBytes { bytes -> BatchFingerprint? in
            guard let batch = try? RecordBatchView(bytes) else { return nil }
            partition.progress.newestTimestamp = batch.header.maxTimestamp
            return BatchFingerprint(batch, scratch: environment.scratch)
        }
        guard let fingerprint, partition.hosted.log.logEndOffset == logEndOffset else {
            checkpoints.retryLater(partition, reason: "the last batch of the mirrored partition cannot be read")
            return
        }
        partition.mirroring.receive(lastBatch: fingerprint)
    }

    // MARK: Fetching

    /// Sends one fetch request.
    ///
    /// - Parameter isOtherPartitionWaiting: whether another partition of this broker is about to be fetched. A long
    ///   poll would hold it up.
    private func send(_ fetches: [PartitionFetch], to broker: Int32, isOtherPartitionWaiting: Bool) {
        let isLongPoll = !isOtherPartitionWaiting && fetches.allSatisfy(\.partition.mirroring.isFollowing)
        var parameters = FetchParameters()
        // A partition that wakes has to wait for the end of this fetch.
        let longWaitMs: Int32 = resting.isEmpty ? 500 : 100
        parameters.maxWaitMs = isLongPoll ? longWaitMs : 5
        parameters.minBytes = 1
        parameters.maxBytes = maximumResponseBytes
        let logEndOffsets = fetches.map(\.partition.hosted.log.logEndOffset)
        let requested = fetches.map { wantedRecords(of: $0.partition, from: $0.offset) }
        for fetch in fetches { fetch.partition.hasRequestInFlight = true }
        busyBrokers.insert(broker)
        let sentAt = loop.wallTime
        client.fetch(requested, from: broker, parameters, partitionMaximumBytes: Self.partitionBytes) { [self] result in
            guard !isClosed else { return }
            busyBrokers.remove(broker)
            var served: Set<TopicPartition> = []
            for (fetch, end) in zip(fetches, logEndOffsets) {
                let partition = fetch.partition
                partition.hasRequestInFlight = false
                // The response is useless if the log's end has moved:
                // 1. Offsets 10 to 19 are appended, and this fetch is sent for offset 20.
                // 2. Their write fails, so the log ends at 10 again.
                // 3. Appending offset 20 would leave a gap that looks like the source's compaction.
                guard partition.isMirroring, partition.hosted.log.logEndOffset == end else { continue }
                // The source's quota is no failure. That would have the last batch compared again, and use the quota up.
                if case .success(let response) = result, response.isThrottled { continue }
                switch result.map({ $0.partitions[partition.source] }) {
                case .success(let fetched?): handle(fetched, of: partition, sentAt: sentAt)
                case .success(nil):
                    checkpoints.retryLater(partition, reason: "the source's response leaves the partition out")
                case .failure(let error): checkpoints.retryLater(partition, reason: "\(error)")
                }
                if partition.hosted.log.logEndOffset > end { served.insert(partition.source) }
            }
            moveToBack(served)
        }
    }

    private func wantedRecords(of partition: MirroredPartition, from offset: Int64) -> WantedRecords {
        let id = client.metadata.topics[partition.source.topic]?.id ?? .zero
        return WantedRecords(partition.source, topicId: id, offset: offset, leaderEpoch: partition.sourceEpoch)
    }

    /// Under a rate limit, a response holds what is allowed in a tenth of a second.
    private var maximumResponseBytes: Int32 {
        let limit = min(Self.responseBytes, Int64(diskRoom?.limit ?? .max))
        guard let bytesPerSecond else { return Int32(limit) }
        let allowed = max(bytesPerSecond / 10, 1)
        return Int32(min(allowed, limit))
    }

    /// Lets other partitions come first in the next request, so that a busy one cannot starve them. A request has the
    /// partitions of a topic together, so the whole topic moves.
    private func moveToBack(_ served: Set<TopicPartition>) {
        let servedTopics = Set(served.map(\.topic))
        var front: [MirroredPartition] = []
        var middle: [MirroredPartition] = []
        var back: [MirroredPartition] = []
        for partition in awakePartitions {
            if served.contains(partition.source) {
                back.append(partition)
            } else if servedTopics.contains(partition.source.topic) {
                middle.append(partition)
            } else {
                front.append(partition)
            }
        }
        awakePartitions = front + middle + back
        scheduleStep()
    }

    private func handle(_ fetched: FetchResponseView.Partition, of partition: MirroredPartition, sentAt: WallTime) {
        let header = fetched.header
        guard header.errorCode == .none else {
            client.findLeader(of: partition.source, after: header)
            let error = ClientError(header.errorCode, doing: "fetching \(partition.source)")
            checkpoints.retryLater(partition, reason: "\(error)")
            return
        }
        // The batches are not copied. They get this cluster's leader epoch in the response's own memory.
        var records = UnsafeMutableRawBufferPointer(
            mutating: fetched.records ?? UnsafeRawBufferPointer(start: nil, count: 0))
        chargeRateLimit(bytes: records.count)
        do throws(DamagedLegacyMessage) {
            let upgraded = try LegacyMessages.upgrade(
                UnsafeRawBufferPointer(records), scratch: environment.scratch,
                limit: BatchFingerprint.maximumUnpackedBytes)
            if let upgraded { records = partition.hosted.mirrorAppender.keep(upgraded) }
        } catch {
            checkpoints.retryLater(partition, reason: "the source sends a damaged message at offset \(error.offset)")
            return
        }
        partition.progress.sourceResponded(end: header.highWatermark, now: loop.now)
        let log = position(of: partition)
        let verdict = partition.mirroring.judge(
            header, UnsafeRawBufferPointer(records), at: log, scratch: environment.scratch)
        if partition.mirroring.isFollowing {
            partition.tombstones.sourceResponded(
                end: header.highWatermark, localEnd: log.end, hasRecords: !log.isEmpty, sentAt: sentAt)
        }
        // A source that is not known to have the same records yet must not make this cluster delete its own.
        let followsDeletions = settings.followsDeletions && partition.mirroring.isFollowing
        if followsDeletions { partition.deletions.sourceStartOffset = header.logStartOffset }
        if log.isEmpty { partition.targetStartOffset = header.logStartOffset }
        if partition.mirroring.isFollowing {
            partition.hosted.mirrorAppender.sourceStarts(at: header.logStartOffset)
            partition.progress.sourceStart = header.logStartOffset
        }
        if verdict == .proceed { partition.clearFailures() }
        let isIdle = verdict == .proceed && header.highWatermark == log.end
        partition.idleSource = isIdle ? (partition.idleSource?.since ?? loop.now, header.logStartOffset) : nil
        apply(verdict, to: partition, records: records)
    }

    /// Delays the next fetch by the time that these bytes take at the rate limit.
    private func chargeRateLimit(bytes: Int) {
        guard let bytesPerSecond else { return }
        let cost = Interval.nanoseconds(Int64(bytes) * 1_000_000_000 / bytesPerSecond)
        let earliestStart = loop.now - .nanoseconds(Self.burstNanoseconds)
        throttledUntil = max(throttledUntil, earliestStart) + cost
    }

    // MARK: Changing the log

    private func apply(
        _ verdict: PartitionMirror.Verdict, to partition: MirroredPartition,
        records: UnsafeMutableRawBufferPointer = .init(start: nil, count: 0)
    ) {
        let mirrorAppender = partition.hosted.mirrorAppender
        do throws(FollowRefusal) {
            switch verdict {
            case .proceed: break
            case .append:
                // They are stored first, and appended when the next fetch finds them again, as a gap is.
                if let skipped = partition.findSkippedOffsets(in: UnsafeRawBufferPointer(records)) {
                    return checkpoints.storeSkippedOffsets(skipped, of: partition)
                }
                try mirrorAppender.append(records) { bytes, newestTimestamp in
                    trackAppend(bytes: bytes, newestTimestamp: newestTimestamp, to: partition)
                }
                diskRoom = mirrorAppender.diskRoom
                partition.clearFailures()
            case .begin(let offset):
                partition.isChanging = true
                mirrorAppender.begin(at: offset) { [self] _ in
                    partition.isChanging = false
                    scheduleStep()
                }
            case .skip(let gap):
                // The gap is stored first, and skipped when the next fetch finds it again. In the other order, a crash
                // in between would leave lost records that no status reports.
                let isStored = partition.checkpoint.gaps.last?.upperBound == gap.upperBound
                if isStored {
                    try mirrorAppender.skip(to: gap.upperBound)
                } else {
                    checkpoints.storeGap(gap, of: partition)
                }
            case .askForRetention: requestRetention(of: partition)
            case .retry(let reason): checkpoints.retryLater(partition, reason: reason)
            case .halt(let reason): checkpoints.halt(partition, reason: reason)
            }
        } catch .corrupt {
            checkpoints.retryLater(
                partition, reason: "the source sends a damaged batch at offset \(partition.hosted.log.logEndOffset)")
        } catch {
            checkpoints.retryLater(
                partition, reason: "this cluster takes no records: \(mirrorAppender.obstacle ?? .kafkaStorageError)")
        }
    }

    /// Counts appended bytes, and returns the tokens by which the log reports that they are stored, and committed.
    private func trackAppend(
        bytes: Int, newestTimestamp: Int64, to partition: MirroredPartition
    ) -> [(AcknowledgementToken, CommitLevel)] {
        unstoredBytes += bytes
        partition.unverifiedBytes += Int64(bytes)
        partition.progress.copiedBytes += Int64(bytes)
        partition.progress.newestTimestamp = newestTimestamp
        let stored = environment.writer.token { [self] outcome in
            if isWaitingForDisk { scheduleStep() }
            unstoredBytes -= bytes
            diskRoom = partition.hosted.mirrorAppender.diskRoom
            if case .failed(let failure) = outcome, partition.isMirroring {
                checkpoints.retryLater(partition, reason: "this cluster takes no records: \(failure.errorCode)")
            }
        }
        let committed = environment.writer.token { [verifier = environment.verifier] _ in
            verifier.verifyIfWorthARead(partition)
        }
        return [(stored, .leader), (committed, .allInSync)]
    }
}
