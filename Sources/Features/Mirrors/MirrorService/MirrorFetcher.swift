import BrokerCore
import BugInjection
import Bytes
import Files
import KafkaClientCore
import KafkaConnections
import KafkaProtocol
import LogStorage
import MartletConfiguration
import Metadata
import Mirroring
import Partitions
import Records
import Replication
import Runtime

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

    private static let responseBytes: Int64 = 4 << 20
    private static var partitionBytes: Int32 { Threshold.mirrorFetch.isSmall ? 2_048 : 1 << 20 }
    /// Nothing is fetched while more bytes wait for the disk.
    private static var unstoredLimit: Int { Threshold.mirrorFetch.isSmall ? 1_024 : 16 << 20 }

    let settings: MirrorSettings
    /// The most recently served come last, because a broker fills its response in this order.
    var partitions: [MirroredPartition] = [] { didSet { scheduleStep() } }
    /// This shard's part of the mirror's limit.
    var bytesPerSecond: Int64?

    private let client: Client
    private let environment: Environment
    private let hasSourceRetention: Bool
    private var busyBrokers: Set<Int32> = []
    private var unstoredBytes = 0
    private var pausedUntil = MonotonicTime(nanoseconds: 0)
    private var isStepDue = false
    private var alarm: DeadlineToken?
    private var isShut = false

    init(_ settings: MirrorSettings, of mirror: String, node: NodeID, _ environment: Environment) throws(InvalidMirror)
    {
        (self.settings, self.environment) = (settings, environment)
        hasSourceRetention = settings.topicOverrides[TopicKey.deleteRetentionMs.name] == nil
        client = try Client(source: settings, of: mirror, node: node, callTimeout: .seconds(2), on: environment.links)
        client.observeMetadata(for: self) { [weak self] in self?.scheduleStep() }
    }

    private var loop: EventLoop { environment.writer.loop }
    private var checkpoints: MirrorCheckpoints { environment.checkpoints }

    private func position(of partition: MirroredPartition) -> PartitionMirror.Position {
        let log = partition.hosted.log
        if PlantedBug.slowMirrorDoesNotProbe.isOn, partition.mirroring.isFollowing {
            return .init(start: log.logStartOffset, end: log.logEndOffset)
        }
        return partition.position(now: loop.wallClockMs, hasSourceRetention: hasSourceRetention)
    }

    func shut() {
        isShut = true
        client.close()
        if let alarm { loop.cancel(alarm) }
        for partition in partitions {
            partition.mirroring.distrust()
            partition.hasRequestInFlight = false
        }
    }

    // MARK: Requests

    func scheduleStep() {
        guard !isStepDue, !isShut else { return }
        isStepDue = true
        environment.links.atEndOfTick { [self] in
            isStepDue = false
            if !isShut { step() }
        }
    }

    private func step() {
        var (unchecked, wake) = ([MirroredPartition](), pausedUntil > loop.now ? pausedUntil : .distantFuture)
        var ready: [Int32: [(MirroredPartition, from: Int64)]] = [:]
        var hurried: Set<Int32> = []
        for partition in partitions
        where partition.isMirroring && !partition.hasRequestInFlight && !partition.isChanging {
            switch partition.retryAt > loop.now ? nil : need(of: partition) {
            case nil: wake = min(wake, max(partition.retryAt, loop.now + .milliseconds(1)))
            case .bounds: unchecked.append(partition)
            case .lastBatch: readLastBatch(of: partition)
            case .records(let offset):
                guard let leader = client.metadata.leader(of: partition.source)?.nodeId else { continue }
                if partition.unverifiedBytes > MirrorVerifier.backlog {
                    hurried.insert(leader)
                } else if !busyBrokers.contains(leader) {
                    ready[leader, default: []].append((partition, offset))
                }
            }
        }
        if !unchecked.isEmpty { requestBounds(of: unchecked) }
        if pausedUntil <= loop.now, unstoredBytes < MirrorFetcher.unstoredLimit {
            for (leader, wanted) in ready { fetch(wanted, from: leader, isHurried: hurried.contains(leader)) }
        }
        if let alarm { loop.cancel(alarm) }
        alarm = wake == .distantFuture ? nil : loop.schedule(at: wake) { [weak self] in self?.scheduleStep() }
    }

    /// nil if the partition cannot go on now.
    private func need(of partition: MirroredPartition) -> PartitionMirror.Need? {
        let (source, known) = (partition.source, partition.topic.sourceID)
        if let id = client.metadata.topics[source.topic]?.id, !id.isZero, !known.isZero, id != known {
            checkpoints.halt(partition, "the source's topic was deleted and made anew")
            return nil
        }
        if let obstacle = partition.hosted.mirrorAppender.obstacle {
            checkpoints.failed(partition, "this cluster takes no records: \(obstacle)")
            return nil
        }
        if client.metadata.leader(of: source) == nil
            || client.metadata.partition(source)?.leaderEpoch != partition.sourceEpoch
        {
            partition.mirroring.distrust()
        }
        return partition.mirroring.need(at: position(of: partition))
    }

    private func requestBounds(of unchecked: [MirroredPartition]) {
        func list(_ place: StartPosition, then: @escaping ([TopicPartition: Result<ListedOffset, ClientError>]) -> Void)
        {
            let wanted = Dictionary(unchecked.map { ($0.source, place) }) { first, _ in first }
            client.listOffsets(wanted, waitsForPartitions: false) { [self] in if !isShut { then($0) } }
        }
        for partition in unchecked { partition.hasRequestInFlight = true }
        list(.earliest) { [self] starts in
            list(.latest) { [self] ends in
                for partition in unchecked {
                    partition.hasRequestInFlight = false
                    guard partition.isMirroring, let start = starts[partition.source], let end = ends[partition.source]
                    else { continue }
                    handle(start.flatMap { start in end.map { (start.offset, $0.offset) } }, of: partition)
                }
                scheduleStep()
            }
        }
    }

    private func handle(_ bounds: Result<(start: Int64, end: Int64), ClientError>, of partition: MirroredPartition) {
        switch bounds {
        case .failure(let error):
            // The client would ignore lower leader epochs, which a source has after it was restored from a backup.
            if error.code == .broker(.unknownLeaderEpoch) { client.forget(topic: partition.source.topic) }
            checkpoints.failed(partition, "\(error)")
        case .success(let (start, end)):
            partition.sourceEpoch = client.metadata.partition(partition.source)?.leaderEpoch ?? -1
            partition.progress.sourceResponded(end: end, now: loop.nowMs)
            guard need(of: partition) != nil else { return }
            carryOut(
                partition.mirroring.receive(
                    sourceStart: start, end: end, at: position(of: partition), now: loop.nowMs), partition)
        }
    }

    private func readLastBatch(of partition: MirroredPartition) {
        let (hosted, end) = (partition.hosted, partition.hosted.log.logEndOffset)
        let finish = { [self] (bytes: [UInt8]?) in
            guard !isShut else { return }
            partition.hasRequestInFlight = false
            scheduleStep()
            let batch = bytes?.withUnsafeBytes { bytes in
                (try? RecordBatchView(bytes)).flatMap { batch in
                    partition.progress.newestTimestamp = batch.header.maxTimestamp
                    return BatchFingerprint(batch, scratch: environment.scratch)
                }
            }
            guard let batch, hosted.log.logEndOffset == end else {
                return checkpoints.failed(partition, "the last batch of the mirrored partition cannot be read")
            }
            partition.mirroring.receive(lastBatch: batch)
        }
        partition.hasRequestInFlight = true
        hosted.consult(hosted.log.read(from: end - 1, maximumBytes: 1, upTo: end)) { [self] found in
            guard case .success(.bytes(let read)) = found else { return finish(nil) }
            loop.run(
                patientlyOn: environment.writer.pool,
                job: { try? read.segment.file.withStoredBytes(at: read.position, count: read.count) { Array($0) } },
                then: finish)
        }
    }

    /// - Parameter isHurried: whether another partition of this broker is about to be fetched, and must not wait for long.
    private func fetch(_ requested: [(MirroredPartition, from: Int64)], from broker: Int32, isHurried: Bool) {
        var parameters = FetchParameters()
        parameters.maxWaitMs = isHurried || !requested.allSatisfy(\.0.mirroring.isFollowing) ? 5 : 500
        parameters.minBytes = 1
        parameters.maxBytes = Int32(max(min((bytesPerSecond ?? .max) / 10, MirrorFetcher.responseBytes), 1))
        let ends = requested.map(\.0.hosted.log.logEndOffset)
        let wanted = requested.map { partition, offset in
            partition.hasRequestInFlight = true
            let id = client.metadata.topics[partition.source.topic]?.id ?? .zero
            return WantedRecords(partition.source, topicId: id, offset: offset, leaderEpoch: partition.sourceEpoch)
        }
        busyBrokers.insert(broker)
        client.fetch(wanted, from: broker, parameters, partitionMaximumBytes: MirrorFetcher.partitionBytes) {
            [self] result in
            guard !isShut else { return }
            busyBrokers.remove(broker)
            var served: Set<TopicPartition> = []
            for ((partition, _), end) in zip(requested, ends) {
                partition.hasRequestInFlight = false
                // After a failed write the log ends earlier than when the fetch was sent.
                guard partition.isMirroring, partition.hosted.log.logEndOffset == end else { continue }
                switch result.map({ $0[partition.source] }) {
                case .success(let row?): handle(row, partition)
                case .success(nil): checkpoints.failed(partition, "the source's response leaves the partition out")
                case .failure(let error): checkpoints.failed(partition, "\(error)")
                }
                if partition.hosted.log.logEndOffset > end { served.insert(partition.source) }
            }
            moveToBack(served)
        }
    }

    /// A request has the partitions of a topic together, so the whole topic moves.
    private func moveToBack(_ served: Set<TopicPartition>) {
        let topics = Set(served.map(\.topic))
        let ranks = Dictionary(grouping: partitions) {
            served.contains($0.source) ? 2 : topics.contains($0.source.topic) ? 1 : 0
        }
        partitions = (0...2).flatMap { ranks[$0] ?? [] }
    }

    // MARK: Responses

    private func handle(_ row: FetchResponseView.Partition, _ partition: MirroredPartition) {
        let header = row.header
        guard header.errorCode == .none else {
            client.findLeader(of: partition.source, after: header)
            return checkpoints.failed(
                partition, "\(ClientError(header.errorCode, doing: "fetching \(partition.source)"))")
        }
        var records = UnsafeMutableRawBufferPointer(
            mutating: row.records ?? UnsafeRawBufferPointer(start: nil, count: 0))
        if let bytesPerSecond {
            let cost = Interval.nanoseconds(Int64(records.count) * 1_000_000_000 / bytesPerSecond)
            pausedUntil = max(pausedUntil, MonotonicTime(nanoseconds: loop.now.nanoseconds - 100_000_000)) + cost
        }
        do throws(DamagedLegacyMessage) {
            let upgraded = try LegacyMessages.upgrade(
                UnsafeRawBufferPointer(records), scratch: environment.scratch,
                limit: BatchFingerprint.maximumUnpackedBytes)
            if let upgraded { records = partition.hosted.mirrorAppender.keep(upgraded) }
        } catch {
            return checkpoints.failed(partition, "the source sends a damaged message at offset \(error.offset)")
        }
        partition.progress.sourceResponded(end: header.highWatermark, now: loop.nowMs)
        let verdict = partition.mirroring.judge(
            header, UnsafeRawBufferPointer(records), at: position(of: partition), scratch: environment.scratch)
        let isEmpty = partition.hosted.log.logStartOffset == partition.hosted.log.logEndOffset
        if isEmpty || settings.followsDeletions && partition.mirroring.isFollowing {
            partition.wantedStart = header.logStartOffset
        }
        if verdict == .goOn { partition.succeed() }
        carryOut(verdict, partition, records)
    }

    private func carryOut(
        _ verdict: PartitionMirror.Verdict, _ partition: MirroredPartition,
        _ records: UnsafeMutableRawBufferPointer = .init(start: nil, count: 0)
    ) {
        let mirrorAppender = partition.hosted.mirrorAppender
        do throws(FollowRefusal) {
            switch verdict {
            case .goOn: break
            case .append:
                try mirrorAppender.append(records) { tokens(for: $0, newestTimestamp: $1, of: partition) }
                partition.succeed()
            case .begin(let offset):
                partition.isChanging = true
                mirrorAppender.begin(at: offset) { [self] _ in
                    partition.isChanging = false
                    scheduleStep()
                }
            case .skip(let gap) where partition.notes.gaps.last?.upperBound == gap.upperBound:
                try mirrorAppender.skip(to: gap.upperBound)
            case .skip(let gap): checkpoints.note(gap: gap, of: partition)
            case .retry(let reason): checkpoints.failed(partition, reason)
            case .halt(let reason): checkpoints.halt(partition, reason)
            }
        } catch .corrupt {
            checkpoints.failed(
                partition, "the source sends a damaged batch at offset \(partition.hosted.log.logEndOffset)")
        } catch {
            checkpoints.failed(
                partition, "this cluster takes no records: \(mirrorAppender.obstacle ?? .kafkaStorageError)")
        }
    }

    private func tokens(for bytes: Int, newestTimestamp: Int64, of partition: MirroredPartition) -> [(
        AcknowledgementToken, CommitLevel
    )] {
        unstoredBytes += bytes
        partition.unverifiedBytes += Int64(bytes)
        partition.progress.copiedBytes += Int64(bytes)
        partition.progress.newestTimestamp = newestTimestamp
        let stored = environment.writer.token { [self] outcome in
            if unstoredBytes >= MirrorFetcher.unstoredLimit { scheduleStep() }
            unstoredBytes -= bytes
            if case .failed(let failure) = outcome, partition.isMirroring {
                checkpoints.failed(partition, "this cluster takes no records: \(failure.errorCode)")
            }
        }
        let committed = environment.writer.token { [verifier = environment.verifier] _ in
            if partition.unverifiedBytes >= MirrorVerifier.readBytes / 2 { verifier.verify(partition) }
        }
        return [(stored, .leader), (committed, .allInSync)]
    }
}
