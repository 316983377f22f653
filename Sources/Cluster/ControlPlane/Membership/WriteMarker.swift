import MartletBrokerCore
import MartletBytes
import MartletEtcdStore
import MartletFiles
import MartletPartitions
import MartletRuntime

/// Stores a new `WriteMark` at regular intervals in which the broker has written records.
///
/// The directories get it before etcd does. So after a crash at any moment, none that is intact has an older mark than etcd.
final class WriteMarker {
    private static let interval = Interval.seconds(30)
    /// etcd keeps each replaced value until a compaction, and a cluster whose metadata does not change starts none.
    private static let marksPerCompaction = 1_000

    private let context: BrokerContext
    private let loop: EventLoop
    private let store: ClusterStore
    private var timer: DeadlineToken?
    private var hasUnmarkedWrites = false
    private var isStoring = false
    private var storedCount = 0
    /// The revision before which the next compaction removes etcd's history. Nobody reads that far back.
    private var oldRevision: Int64?

    init(context: BrokerContext, loop: EventLoop, store: ClusterStore) {
        self.context = context
        self.loop = loop
        self.store = store
    }

    func start() {
        timer = loop.schedule(after: Self.interval) { [weak self] in
            self?.start()
            self?.storeIfDue()
        }
    }

    func end() { if let timer = timer.take() { loop.cancel(timer) } }

    func noteWrites() { hasUnmarkedWrites = true }

    private func storeIfDue() {
        guard hasUnmarkedWrites, !isStoring else { return }
        hasUnmarkedWrites = false
        isStoring = true
        // The monotonic clock also rises if the broker leaves its cluster and founds it again.
        let mark = WriteMark(incarnationID: context.incarnationID, number: loop.now.nanoseconds)
        store.jobs.run({ [directories = context.directories, fileSystem = context.partitions.fileSystem] in
            directories.filter { (try? KeptReplicas.store(mark, in: $0, fileSystem)) == true }.map(\.id)
        }) { [self] (marked: [UUID]) in
            var published = mark
            published.directories = marked
            publish(published)
        }
    }

    /// The condition keeps the key out of an etcd that has lost the cluster, and a deposed run from replacing its successor's.
    private func publish(_ mark: WriteMark) {
        guard timer != nil, !mark.directories.isEmpty else { return finish(revision: nil) }
        let isAlive = EtcdTransaction.Condition.equals(
            key: LivenessKeys(prefix: store.prefix).alive(context.nodeID),
            value: Array(context.incarnationID.description.utf8))
        let key = WriteMark.key(of: context.nodeID, under: store.prefix)
        store.etcd.run(EtcdTransaction(if: [isAlive], [.put(key: key, value: Array(mark.text.utf8))])) {
            [self] result in
            let response = try? result.get()
            finish(revision: response?.conditionsHeld == true ? response?.revision : nil)
        }
    }

    /// - Parameter revision: that of the mark in etcd; nil if it may not be there.
    private func finish(revision: Int64?) {
        isStoring = false
        guard let revision else { return noteWrites() }
        storedCount += 1
        guard store.compactsHistory, storedCount % Self.marksPerCompaction == 0 else { return }
        // A recovered etcd counts its revisions anew.
        if let oldRevision, oldRevision < revision { store.etcd.compact(before: oldRevision) }
        oldRevision = revision
    }
}
