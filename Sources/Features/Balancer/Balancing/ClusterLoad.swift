import MartletBytes

/// What the planner knows of a cluster: its brokers, its partitions, and their sizes and traffic.
package struct ClusterLoad: Sendable {
    package enum BrokerState: Sendable {
        /// It serves, and has reported its load.
        case running
        /// It serves, but has not reported its load.
        case unmeasured
        /// It is stopping or fenced, and may be back soon.
        case down
        /// It has been fenced for so long that its replicas are to be replaced.
        case lost
    }

    /// The file system of a log directory.
    package struct Disk: Sendable, Equatable {
        /// Above 0.
        package let totalBytes: Int64
        /// Also what other programs use.
        package var usedBytes: Int64

        /// Returns nil for figures that no disk can have.
        package init?(totalBytes: Int64, usableBytes: Int64) {
            guard totalBytes > 0, totalBytes <= ClusterLoad.largestDisk, (0...totalBytes).contains(usableBytes) else {
                return nil
            }
            self.totalBytes = totalBytes
            usedBytes = totalBytes - usableBytes
        }

        /// The used part, where 1 is all, after so many more bytes.
        func usage(adding bytes: Int64 = 0) -> Double { (Double(usedBytes) + Double(bytes)) / Double(totalBytes) }
    }

    package struct Broker: Sendable {
        package let id: NodeID
        package let rack: String?
        package var state: BrokerState
        /// Whether its replicas stay where they are, and it gets no others.
        package var isInMaintenance = false
        /// Such a broker gets no replicas. It cannot delete those on the failed disk, so a partition that came back would
        /// have two directories after a restart.
        package var hasFailedDisk = false
        /// By the index of the log directory. A disk whose space is unknown is left out.
        package var disks: [Int: Disk] = [:]

        package init(id: NodeID, rack: String?, state: BrokerState) {
            self.id = id
            self.rack = rack
            self.state = state
        }
    }

    package struct Partition: Sendable {
        package let id: TopicPartition
        /// The preferred leader comes first. If the partition is moving, these are the replicas that it will have.
        package var replicas: [NodeID]
        package var inSyncReplicas: [NodeID]
        /// `none` while the partition has no leader.
        package var leader: NodeID
        /// The replicas that a move under way adds, and those that it removes.
        package var addingReplicas: [NodeID] = []
        package var removingReplicas: [NodeID] = []
        /// The running brokers whose replica is on a failed disk, or cannot be opened.
        package var failedReplicas: [NodeID] = []
        /// Bytes of one replica on a disk. What a tiered topic has only in the bucket does not count.
        package private(set) var size: Int64 = 0
        /// Bytes per second that producers and consumers exchange with the leader.
        package private(set) var traffic: Int64 = 0
        /// The index of the log directory, for the replicas that are not in their broker's first one.
        package var directories: [NodeID: Int] = [:]
        /// Whether the replicas have changed so recently that only a repair may change them again.
        package var wasMovedRecently = false

        package init(id: TopicPartition, replicas: [NodeID], inSyncReplicas: [NodeID], leader: NodeID) {
            self.id = id
            self.replicas = replicas
            self.inSyncReplicas = inSyncReplicas
            self.leader = leader
        }

        /// Sets the size and the traffic. Figures that cannot be true are clamped, so that no sum overflows.
        package mutating func measure(size: Int64, traffic: Int64) {
            self.size = min(max(size, 0), ClusterLoad.largestSize)
            self.traffic = min(max(traffic, 0), ClusterLoad.largestTraffic)
        }

        package var isMoving: Bool { !addingReplicas.isEmpty || !removingReplicas.isEmpty }

        /// The replicas that are not in sync, without those that a move is still adding.
        var missingReplicas: [NodeID] {
            (replicas + removingReplicas).filter { !inSyncReplicas.contains($0) && !addingReplicas.contains($0) }
        }
    }

    private static let largestDisk: Int64 = 1 << 60
    private static let largestSize: Int64 = 1 << 42
    private static let largestTraffic: Int64 = 1 << 36

    package var brokers: [Broker]
    package var partitions: [Partition]

    package init(brokers: [Broker], partitions: [Partition]) {
        self.brokers = brokers
        self.partitions = partitions
    }
}
