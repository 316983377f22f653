public import MartletClocks
public import MartletMetadata

/// The metadata log of a cluster, in etcd. All brokers write to it, and the first write wins.
///
/// The log belongs to one thread and never blocks it. It does no I/O itself: it is given a client for etcd, timers and
/// randomness. It has to be closed, as its timers keep it alive.
public final class EtcdMetadataLog: MetadataLog {
    public struct Settings: Sendable {
        /// The prefix of all keys. Ends with `/`.
        public var prefix: String
        /// Whether etcd's history is compacted after each snapshot. Other programs that share the etcd may need it.
        public var compactsHistory = true
        /// The newest entry that the last run has delivered. If the log in etcd does not contain it, etcd has been
        /// restored or replaced.
        public var remembered: AppliedEntry?
        /// The largest value that is stored, in bytes. etcd takes requests of up to 1.5 MiB.
        public var largestValue = 900 << 10

        public init(prefix: String) { self.prefix = prefix }
    }

    /// The newest entry that was delivered. The next run should be given it as `Settings.remembered`.
    public var newestEntry: AppliedEntry { reader.newest }
    /// When the last complete read began. Every entry that etcd had at that time has been delivered.
    public var currentAt: MonotonicTime { reader.currentAt }
    /// Set while the log has stopped.
    public var problem: EtcdLogProblem? { reader.problem }

    private let client: RepeatingClient
    private let reader: LogReader
    private let proposer: Proposer
    private let snapshots: SnapshotWriter
    private let space: SpaceGuard
    private var closing: ((String?) -> Void)?
    private var isClosed = false
    private var isHurried = false

    /// - Parameter notify: gets what the operator should know.
    public init(
        _ etcd: any EtcdClient, timers: any EtcdTimers, random: any RandomNumberGenerator, settings: Settings,
        notify: @escaping (EtcdLogNotice) -> Void = { _ in }
    ) {
        client = RepeatingClient(etcd, timers: timers, random: random, partSize: settings.largestValue)
        reader = LogReader(client, keys: StoreKeys(prefix: settings.prefix), remembered: settings.remembered)
        proposer = Proposer(reader)
        snapshots = SnapshotWriter(reader, compactsHistory: settings.compactsHistory)
        space = SpaceGuard(client, notify: notify)
        client.onAvailability = { [weak self] problem in
            notify(problem.map { .unavailable($0) } ?? .availableAgain)
            self?.failIfHurried()
        }
        // Both hold the reader.
        reader.onEntries = { [weak proposer, weak snapshots] entries, size in
            snapshots?.count(entries, size: size)
            proposer?.resolve(entries)
        }
        reader.onResume = { notify(.followsAgain) }
        reader.onStop = { [weak proposer, weak snapshots] problem in
            notify(.stopped(problem))
            proposer?.fail("\(problem)")
            snapshots?.end("\(problem)")
        }
    }

    /// Reads the id of the cluster, which the first broker of the cluster stores.
    ///
    /// - Parameters:
    ///   - candidate: is the response if there is no id yet.
    ///   - mayStore: whether the candidate is stored then.
    ///   - completion: runs when etcd has responded, however long that takes.
    public func resolveClusterID(_ candidate: String, mayStore: Bool, completion: @escaping (String) -> Void) {
        let key = reader.keys.clusterID
        let transaction = EtcdTransaction(
            if: [.absent(key: key)], mayStore ? [.put(key: key, value: Array(candidate.utf8))] : [],
            otherwise: [.read(EtcdKeys(key))])
        client.run(transaction) { result in
            let stored = (try? result.get())?.reads.first?.first?.value
            completion(stored.map { String(decoding: $0, as: UTF8.self) } ?? candidate)
        }
    }

    public func follow(_ deliver: @escaping (MetadataDelivery) -> Void, caughtUp: @escaping () -> Void) {
        reader.deliver = deliver
        reader.start(caughtUp: caughtUp)
        space.start()
    }

    /// Calls `completion` when everything is delivered that etcd holds now. It is not called if etcd has lost entries
    /// that were delivered, or if the log stops or closes.
    public func catchUp(completion: @escaping () -> Void) { reader.catchUp(completion: completion) }

    public func propose(
        _ records: [MetadataRecord], behind predecessor: ProposalID, now: WallTime,
        completion: @escaping (ProposalOutcome) -> Void
    ) {
        if closing != nil || isClosed { return completion(.refused("the metadata log is closed")) }
        if let problem { return completion(.failed("\(problem)")) }
        guard predecessor == reader.newest.id else { return completion(.overtaken) }
        if let reason = space.refusal(of: records) { return completion(.refused(reason)) }
        proposer.propose(records, now: now) { [self] outcome in
            completion(outcome)
            closeIfIdle()
        }
        failIfHurried()
    }

    /// Stores an image as the new beginning of the log, if etcd has lost entries that the image includes. This broker and the
    /// others then get it as a snapshot.
    ///
    /// - Parameters:
    ///   - image: the metadata up to the newest entry that was delivered.
    ///   - isDryRun: whether it is only found out if that would be done.
    ///   - completion: gets the reason if the log is not recovered. It is not called after the log was closed.
    public func recover(
        from image: ClusterImage, clusterID: String, isDryRun: Bool, completion: @escaping (RecoveryProblem?) -> Void
    ) {
        guard let source = copy(of: image, clusterID: clusterID, time: 0) else { return completion(.unreadable) }
        MetadataRecovery(client, reader.keys, LogReplacement(source), if: .lacks(source.newest), completion: completion)
            .run(isDryRun: isDryRun) { [reader] in
                guard reader.newest == source.newest else { return .outdated }
                // A response from before the loss may still be on its way, and would put this broker ahead of its own recovery.
                reader.stop(.otherHistory("it lacks record \(source.newest.position.offset)"))
                return nil
            }
    }

    /// The copy that a broker keeps on its disk; nil unless `image` ends with the newest entry that was delivered.
    ///
    /// - Parameter time: milliseconds since 1970.
    public func copy(of image: ClusterImage, clusterID: String, time: Int64) -> MetadataCopy? {
        reader.copy(of: image, clusterID: clusterID, time: time)
    }

    /// From now on proposals fail at once while etcd does not respond. To be called when the broker begins to stop.
    public func hurry() {
        isHurried = true
        failIfHurried()
    }

    private func failIfHurried() {
        if isHurried, let problem = client.problem { proposer.fail("\(problem)") }
    }

    public func wantsSnapshot(now: WallTime) -> Bool {
        closing == nil && !isClosed && problem == nil && snapshots.wantsSnapshot(now: now)
    }

    public func writeSnapshot(of image: ClusterImage, now: WallTime, completion: @escaping (_ problem: String?) -> Void)
    {
        writeSnapshot(of: image, erasingBefore: nil, completion: completion)
    }

    public func eraseHistory(
        before offset: Int64, keeping image: ClusterImage, now: WallTime,
        completion: @escaping (_ problem: String?) -> Void
    ) {
        writeSnapshot(of: image, erasingBefore: offset, completion: completion)
    }

    private func writeSnapshot(
        of image: ClusterImage, erasingBefore offset: Int64?, completion: @escaping (String?) -> Void
    ) {
        if closing != nil || isClosed { return completion("the metadata log is closed") }
        if let problem { return completion("\(problem)") }
        snapshots.write(image, erasingBefore: offset) { [self] problem in
            completion(problem)
            closeIfIdle()
        }
    }

    public func close(now: WallTime, completion: @escaping (_ problem: String?) -> Void) {
        closing = completion
        snapshots.end("the metadata log is being closed")
        closeIfIdle()
    }

    private func closeIfIdle() {
        guard let completion = closing, !proposer.isBusy, !snapshots.isBusy else { return }
        closing = nil
        isClosed = true
        reader.close()
        client.isClosed = true
        completion(nil)
    }
}
