import MartletBytes

/// A partition that this shard has, from its assignment to the end of its files.
final class PartitionLifecycle {
    enum State: Equatable {
        /// It waits for its log directory to grant the name, which a deleted topic may still have. Can become: queued,
        /// gone.
        case claiming
        /// Waits for its turn to be opened. Can become: opening, deleting.
        case queued
        /// Its log is being recovered on the blocking pool. Can become: open, offline.
        case opening
        /// Served. Can become: exchanging, deleting.
        case open
        /// Closed for the end of its move to another log directory. Can become: open, offline.
        case exchanging
        /// Its log cannot be opened; that is tried again where it may help. Can become: queued, exchanging, deleting.
        case offline
        /// Its topic is gone, or another broker has it now, and its files are put out of use. Can become: gone.
        case deleting
        case gone
    }

    let id: TopicPartition
    let topicID: UUID
    var directory: DirectoryIndex
    private(set) var state: State
    /// Whether it had no files when it was assigned.
    let isNew: Bool
    /// Whether it is to be removed, because its topic is gone or another broker has it now.
    private(set) var isDeleted = false
    /// How often its opening has waited for the write-ahead log to release a former log of this partition.
    var releaseWaits = 0
    /// Whether its log could not be opened, for a reason that does not pass.
    var hasFailedToOpen = false
    private var whenSettled: [() -> Void] = []
    private var whenGone: [() -> Void] = []

    init(_ id: TopicPartition, topicID: UUID, directory: DirectoryIndex, isNew: Bool) {
        self.id = id
        self.topicID = topicID
        self.directory = directory
        self.isNew = isNew
        state = isNew ? .claiming : .queued
    }

    var key: TopicIDPartition { TopicIDPartition(topicID: topicID, partition: id.partition) }
    var name: NameClaim { NameClaim(id: id, topicID: topicID) }

    /// Whether nothing is under way with it that ends by itself soon.
    var isSettled: Bool { state == .open || state == .offline || state == .gone }

    /// Runs `action` when nothing is under way with the partition that ends by itself soon.
    func settled(_ action: @escaping () -> Void) {
        if isSettled { action() } else { whenSettled.append(action) }
    }

    /// Runs `action` when the partition's files are out of use.
    func gone(_ action: @escaping () -> Void) {
        if state == .gone { action() } else { whenGone.append(action) }
    }

    func enter(_ next: State) {
        precondition(canBecome(next), "a partition that is \(state) does not become \(next)")
        state = next
        if isSettled { run(&whenSettled) }
        if state == .gone { run(&whenGone) }
    }

    /// The partition is to be removed: nothing is opened for it any more.
    func delete() { isDeleted = true }

    private func run(_ waiting: inout [() -> Void]) {
        let actions = waiting
        waiting.removeAll()
        for action in actions { action() }
    }

    private func canBecome(_ next: State) -> Bool {
        switch state {
        case .claiming: next == .queued || next == .offline || next == .gone
        case .queued: next == .opening || next == .deleting
        case .opening: next == .open || next == .offline
        case .open: next == .exchanging || next == .deleting
        case .exchanging: next == .open || next == .offline
        case .offline: next == .queued || next == .exchanging || next == .deleting || next == .gone
        case .deleting: next == .gone
        case .gone: false
        }
    }
}
