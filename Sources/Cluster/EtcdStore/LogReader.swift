import MartletBugInjection
import MartletClocks
import MartletFiles
import MartletMetadata

/// Follows the log in etcd: delivers each entry once and in order, and notices when etcd has another log than before.
///
/// A *look* reads the head and the entries behind the newest one that was delivered. One look comes every 500 ms, and
/// one whenever somebody has to know the head. A watch reports new entries earlier, but nothing depends on it.
final class LogReader {
    enum State: Equatable {
        /// `follow` was not called yet.
        case idle
        /// Everything was delivered that the last look has found.
        case resting
        /// A look is under way, or waits to be repeated.
        case looking
        /// A snapshot, or the records of a large entry, is being read.
        case fetching
        case stopped(EtcdLogProblem)
        case closed
    }

    static let lookInterval: Int64 = 500
    private static var largestPage: Int { Threshold.metadataPage.isSmall ? 2 : 64 }

    let client: RepeatingClient
    let keys: StoreKeys
    private(set) var state = State.idle
    /// The follower has exactly the entries up to this one.
    private(set) var newest = AppliedEntry.none
    /// The last delivered entries before `newest`, without a gap.
    private var earlier: [AppliedEntry] = []
    private var history: LogHistory
    /// The logs before the one that `newest` belongs to.
    private(set) var formerLogs = FormerLogs()
    /// How often the reader has stopped.
    private var stops = 0
    /// The revision of the last look that ended with `resting`: a watch from the next revision on misses no entry.
    private(set) var revision: Int64 = 0
    /// When that look began. Every entry that etcd had then is delivered.
    private(set) var currentAt = MonotonicTime.distantPast
    /// When the newest look began.
    private var lookedAt = MonotonicTime.distantPast
    /// They are called when a look that begins later has ended with `resting`.
    private var waiting: [() -> Void] = []
    /// They are called when the present look ends with `resting`.
    private var served: [() -> Void] = []
    private var pageSize = LogReader.largestPage
    private(set) lazy var watch = LogWatch(self)

    /// Delivers to the follower.
    var deliver: (MetadataDelivery) -> Void = { _ in }
    /// Runs after entries were delivered, with the size of their stored values in bytes.
    var onEntries: (_ entries: [MetadataEntry], _ size: Int) -> Void = { _, _ in }
    var onStop: (EtcdLogProblem) -> Void = { _ in }
    /// Runs when the reader has caught up after a stop.
    var onResume: () -> Void = {}

    init(_ client: RepeatingClient, keys: StoreKeys, remembered: AppliedEntry?) {
        self.client = client
        self.keys = keys
        history = LogHistory(remembered: remembered)
    }

    var problem: EtcdLogProblem? {
        if case .stopped(let problem) = state { problem } else { nil }
    }

    private var isActive: Bool { [.resting, .looking, .fetching].contains(state) }

    /// Enters the state in which a read is made, and returns a check of whether its response or timer is still awaited.
    ///
    /// A response from before a stop is not, even if the reader is in the same state again. Otherwise:
    ///
    /// 1. The records of an entry are on their way when etcd loses that entry.
    /// 2. This broker stops following, recovers the log without the entry, and begins to fetch the recovered snapshot.
    /// 3. The records arrive. The broker is now ahead of its own recovery, and refuses it.
    private func beginRead(in readingState: State) -> () -> Bool {
        state = readingState
        let stopsBefore = stops
        return { [self] in state == readingState && stops == stopsBefore }
    }

    func start(caughtUp: @escaping () -> Void) {
        precondition(state == .idle, "the log is followed once")
        served = [caughtUp]
        fetchSnapshot()
        lookRegularly()
    }

    func close() {
        watch.close()
        state = .closed
        waiting = []
        served = []
    }

    /// The copy of an image; nil unless the image ends with `newest`.
    func copy(of image: ClusterImage, clusterID: String, time: Int64) -> MetadataCopy? {
        guard newest != .none, image.position == newest.position else { return nil }
        return MetadataCopy(
            clusterID: clusterID, prefix: keys.prefix, image: image, newest: newest, time: time, earlier: earlier,
            formerLogs: formerLogs)
    }

    // MARK: Looking

    /// Has `completion` called when everything is delivered that etcd holds now. It is not called if the log stops or closes.
    func catchUp(completion: @escaping () -> Void = {}) {
        guard isActive else { return }
        waiting.append(completion)
        if state == .resting { look() }
    }

    func look() {
        guard isActive else { return }
        served += waiting
        waiting = []
        let isAwaited = beginRead(in: .looking)
        lookedAt = client.timers.now
        let predecessor = newest
        let operations = LogView.operations(behind: predecessor.endOffset, limit: pageSize, keys)
        client.run(EtcdTransaction(operations)) { [self] result in
            guard isAwaited() else { return }
            switch result {
            case .success(let response): handle(response, behind: predecessor)
            case .failure where pageSize > 1:
                // The response was too large.
                pageSize = max(1, pageSize / 4)
                look()
            case .failure: lookLater()
            }
        }
    }

    private func handle(_ response: EtcdResponse, behind predecessor: AppliedEntry) {
        guard let view = view(response, behind: predecessor) else { return }
        guard view.head.endOffset >= predecessor.endOffset else {
            return doubt { $0.doubt(head: view.head, newest: newest) }
        }
        let accepted = accept(view.entries)
        // A receiver of the entries may have closed the log.
        guard state == .looking else { return }
        switch accepted {
        case .all where view.head.endOffset <= newest.endOffset: rest(view)
        case .all where !view.entries.isEmpty: look()
        // The entries behind `newest` were deleted after a snapshot.
        case .all, .gap: fetchSnapshot()
        case .large(let entry, let parts): fetchBody(of: entry, parts)
        }
    }

    /// Reads the response to the operations of a look, which may have been part of another transaction.
    ///
    /// - Returns: nil if the response cannot be read or comes from another log. The reader has stopped then.
    func view(_ response: EtcdResponse, behind predecessor: AppliedEntry) -> LogView? {
        let view: LogView
        do throws(StoredValueError) {
            view = try LogView(response)
        } catch {
            stop(.unreadable(key: keys.log, reason: "\(error)"))
            return nil
        }
        guard view.head.endOffset != predecessor.endOffset || view.head == predecessor else {
            stop(.otherHistory("record \(predecessor.position.offset) belongs to another change"))
            return nil
        }
        return view
    }

    private func rest(_ view: LogView) {
        guard history.isComplete(upTo: newest) else { return doubt { $0.doubt(head: view.head, newest: newest) } }
        revision = view.revision
        currentAt = lookedAt
        let ended = served
        served = []
        state = .resting
        watch.open()
        for completion in ended { completion() }
        if !waiting.isEmpty, state == .resting { look() }
    }

    /// Etcd seems to lack entries. Looks again later, or stops if that is proven.
    private func doubt(_ judge: (inout LogHistory) -> EtcdLogProblem?) {
        if let problem = judge(&history) { return stop(problem) }
        lookLater()
    }

    private func lookLater() {
        let isAwaited = beginRead(in: .looking)
        client.timers.schedule(afterMilliseconds: LogReader.lookInterval) { [self] in
            if isAwaited() { look() }
        }
    }

    private func lookRegularly() {
        client.timers.schedule(afterMilliseconds: LogReader.lookInterval) { [self] in
            // A start that has failed does not go on.
            if case .otherHistory? = problem, revision > 0 { return lookForRecovery() }
            guard isActive else { return }
            watch.check()
            if state == .resting { look() }
            lookRegularly()
        }
    }

    /// Follows the log again if it was recovered, or if etcd has its data back.
    private func lookForRecovery() {
        let operations = LogView.operations(behind: newest.endOffset, limit: 1, keys)
        client.run(EtcdTransaction(operations)) { [self] result in
            lookRegularly()
            guard let view = try? LogView(result.get()) else { return }
            let isRecovered =
                view.head.position.controllerEpoch > newest.position.controllerEpoch
                && view.head.endOffset > newest.endOffset
            guard isRecovered || view.contains(newest) else { return }
            history = LogHistory(remembered: nil)
            state = .resting
            catchUp(completion: onResume)
        }
    }

    // MARK: Delivering

    /// The outcome of `accept`.
    enum Accepted {
        /// Each entry is delivered now.
        case all
        /// Entries between `newest` and the given ones are missing.
        case gap
        /// The records of this entry have to be fetched. Everything before it is delivered.
        case large(StoredEntry, StoredParts)
    }

    /// Delivers the entries that follow `newest`. Stops if one of them belongs to another log or cannot be read.
    func accept(_ entries: [StoredEntry]) -> Accepted {
        guard isActive else { return .all }
        var following: [MetadataEntry] = []
        var size = 0
        var last = newest
        var accepted = Accepted.all
        var problem: EtcdLogProblem?
        search: for entry in entries {
            switch (EntryRelation(entry, after: last), entry.content) {
            case (.known, _): continue
            case (.ahead, _): accepted = .gap
            case (.foreign, _): problem = .otherHistory("record \(entry.firstOffset) follows another change")
            case (.next, .parts(let parts)): accepted = .large(entry, parts)
            case (.next, .records(let bytes)):
                do throws(StoredValueError) {
                    following.append(entry.entry(with: try RecordList.decode(bytes)))
                    size += bytes.count
                    last = entry.applied
                    continue
                } catch {
                    problem = .unreadable(key: keys.entry(at: entry.firstOffset), reason: "\(error)")
                }
            }
            break search
        }
        deliver(following, upTo: last, size: size)
        if let problem { stop(problem) }
        return accepted
    }

    private func deliver(_ entries: [MetadataEntry], upTo last: AppliedEntry, size: Int) {
        guard !entries.isEmpty else { return }
        if let problem = history.problem(with: entries, upTo: last) { return stop(problem) }
        if newest != .none { earlier.append(newest) }
        earlier += entries.dropLast().map { entry in
            let position = MetadataPosition(
                offset: entry.batch.endOffset - 1, controllerEpoch: entry.batch.controllerEpoch)
            return AppliedEntry(id: entry.id, position: position)
        }
        earlier.removeFirst(max(0, earlier.count - MetadataCopy.entryCapacity))
        newest = last
        deliver(.entries(entries))
        onEntries(entries, size)
    }

    private func fetchBody(of entry: StoredEntry, _ parts: StoredParts) {
        let isAwaited = beginRead(in: .fetching)
        client.read(parts, under: keys.body(of: entry.id, at: entry.firstOffset)) { [self] bytes in
            guard isAwaited() else { return }
            guard let bytes else {
                // The entry was probably deleted after a snapshot. The next look finds that.
                return doubt { $0.doubt("the records of change \(entry.firstOffset) are missing") }
            }
            var whole = entry
            whole.content = .records(bytes)
            _ = accept([whole])
            look()
        }
    }

    private func fetchSnapshot() {
        let isAwaited = beginRead(in: .fetching)
        SnapshotReading(self, isAwaited: isAwaited).start()
    }

    /// Delivers a snapshot if it has entries that were not delivered yet, and reads on behind it.
    func accept(_ snapshot: MetadataSnapshot, upTo last: AppliedEntry, after formerLogs: FormerLogs) {
        if last.endOffset > newest.endOffset {
            if let problem = formerLogs.problem(with: history.remembered ?? newest) { return stop(problem) }
            self.formerLogs = formerLogs
            history.skip(to: last)
            earlier = []
            newest = last
            deliver(.snapshot(MetadataSnapshotPart(entry: last.id, content: snapshot)))
        }
        look()
    }

    /// There is no snapshot with later entries than `newest`.
    func foundNoSnapshot() {
        // That is normal at the start, before the first look.
        if revision == 0, !history.isDoubted {
            _ = history.doubt("there is no snapshot")
            look()
        } else {
            doubt { $0.doubt("the changes after record \(newest.position.offset) are missing") }
        }
    }

    func stop(_ problem: EtcdLogProblem) {
        guard isActive else { return }
        watch.close()
        state = .stopped(problem)
        stops += 1
        waiting = []
        served = []
        onStop(problem)
    }
}
