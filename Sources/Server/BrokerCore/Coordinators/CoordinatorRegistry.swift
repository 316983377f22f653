import MartletBytes
import MartletCoordination
import MartletPartitions
import MartletRuntime

/// The coordinators of one kind on one shard: one for each partition of their topic that this broker leads.
@usableFromInline package final class CoordinatorRegistry<Machine: CoordinatorMachine> {
    @usableFromInline package typealias Found = Result<LocalCoordinator<Machine>, CoordinatorFailure>

    /// The coordinators by partition, including those that are still loading.
    package private(set) var running: [Int32: LocalCoordinator<Machine>] = [:]
    private let topic: CoordinatorTopic
    private let host: PartitionHost
    private let writer: PartitionWriter
    private var load = CoordinatorLoad()
    /// Runs when a coordinator has loaded its state, or has ended before that.
    package var loadEnded: () -> Void = {}

    package init(topic: CoordinatorTopic, host: PartitionHost, writer: PartitionWriter) {
        self.topic = topic
        self.host = host
        self.writer = writer
    }

    /// Starts to load a coordinator, if the partition is one of this registry's topic.
    ///
    /// - Parameters:
    ///   - machine: the state machine of a new coordinator, without any state.
    ///   - count: how many groups or transactional ids a machine has.
    package func becameLeader(
        _ hosted: HostedPartition, machine: @autoclosure () -> Machine, count: @escaping (Machine) -> Int
    ) {
        guard hosted.id.topic == topic.name else { return }
        load.begin(at: writer.loop.now)
        let coordinator = LocalCoordinator(machine(), partition: hosted, writer: writer) { [unowned self] loaded in
            load.ended(keys: loaded.map(count))
            loadEnded()
        }
        running[hosted.id.partition] = coordinator
        coordinator.load()
    }

    /// Ends the coordinator of a partition that this broker does not lead any more, if it has one.
    package func closed(_ hosted: HostedPartition) {
        guard hosted.id.topic == topic.name else { return }
        let coordinator = running.removeValue(forKey: hosted.id.partition)
        coordinator?.end()
    }

    /// The shard with the coordinator of a group or a transactional id; this shard if the broker has no such
    /// coordinator.
    package func shard(of key: String) -> ShardIndex { ledHere(key)?.route.shard ?? host.peers.index }

    /// The coordinator of a key, on `shard(of:)`.
    @usableFromInline package func coordinator(of key: String) -> Found {
        guard let partition = ledHere(key)?.partition else { return .failure(.notHere) }
        // Without a coordinator the partition's log is still being opened.
        guard let coordinator = running[partition] else { return .failure(.loading) }
        return .success(coordinator)
    }

    /// Submits a command to the coordinator of a key. Call it on `shard(of:)`.
    @inlinable package func call(
        _ key: String, _ command: Machine.Command,
        completion: @escaping (LocalCoordinator<Machine>.Response) -> Void
    ) {
        switch coordinator(of: key) {
        case .success(let coordinator): coordinator.call(command, completion)
        case .failure(let failure): completion(.failure(failure))
        }
    }

    private func ledHere(_ key: String) -> (partition: Int32, route: PartitionRoute)? {
        guard let location = topic.locate(key, in: host.topics) else { return nil }
        return location.route.leader == host.topics.nodeID ? location : nil
    }

    /// The machines of all coordinators; nil if one of them is still loading.
    package var machines: [Machine]? {
        let loaded = running.values.compactMap(\.machine)
        return loaded.count == running.count ? loaded : nil
    }

    /// What was loaded since the last call; nil while a partition is being opened or a coordinator is loading, or if
    /// none has loaded.
    package func takeFinishedLoad() -> CoordinatorLoad? {
        // The second test looks at every partition.
        guard load.isFinished, host.isSettled else { return nil }
        return load.takeFinished()
    }

    /// Ends all coordinators. Waiting requests fail with an error that the coordinator is not here.
    package func end() {
        let ended = running
        running.removeAll()
        for coordinator in ended.values { coordinator.end() }
    }

    /// Submits a command that needs no response to every coordinator.
    package func send(_ command: Machine.Command) {
        for coordinator in running.values { coordinator.send(command) }
    }
}

/// Counts the coordinators of one shard that are loaded at the same time.
package struct CoordinatorLoad: Sendable {
    private(set) var began = MonotonicTime.distantFuture
    private(set) var partitions = 0
    private(set) var keys = 0
    private var underWay = 0

    mutating func begin(at now: MonotonicTime) {
        began = min(began, now)
        underWay += 1
    }

    /// Counts the end of one coordinator's load.
    ///
    /// - Parameter found: how many groups or transactional ids were loaded; nil if the coordinator ended before its
    ///   state was loaded.
    mutating func ended(keys found: Int?) {
        underWay -= 1
        if let found {
            partitions += 1
            keys += found
        }
    }

    var isFinished: Bool { underWay == 0 && partitions > 0 }

    mutating func takeFinished() -> CoordinatorLoad? {
        guard isFinished else { return nil }
        return exchange(&self, with: CoordinatorLoad())
    }
}
