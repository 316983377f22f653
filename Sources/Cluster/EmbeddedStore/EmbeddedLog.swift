import MartletClocks
import MartletFiles
import MartletMetadata

/// The metadata log of a single broker. It needs only files in a directory, and no other program.
///
/// The log belongs to one thread and never blocks it. Everything that waits for the disk runs as a job. Jobs run one
/// after another, in the order of the calls.
public final class EmbeddedLog: MetadataLog {
    /// What opening has found that a clean stop does not leave behind.
    public let notices: [StoreNotice]
    /// When the metadata that opening has found was stored; nil for a new log.
    public let storedAt: WallTime?
    /// Set if the log goes on elsewhere. It takes no changes then.
    public var successor: LogSuccessor? { journal.successor }
    private let jobs: any StoreJobs
    /// The journal after the last finished job.
    private var journal: EntryJournal
    /// What was read when the log was opened, until `follow` delivers it.
    private var contents: [MetadataDelivery]
    private var deliver: (MetadataDelivery) -> Void = { _ in }
    private var waiting: [() -> Void] = []
    private var isRunning = false

    /// Opens the log in a directory, which is created if it is missing, and reads all of it.
    ///
    /// - Parameters:
    ///   - mayBeNew: whether a directory without files is accepted as a new, empty log.
    ///   - wasClosed: whether the last run is known to have ended with `close`. A journal without the end that `close`
    ///     writes is damaged then.
    ///   - completion: gets the log, or `missing`, `corrupt` or `missingRecords` if acknowledged records can no longer be
    ///     read. The files are not changed then.
    public static func open(
        _ directory: String, on fileSystem: any FileSystem, mayBeNew: Bool = true, wasClosed: Bool = false,
        now: WallTime, jobs: any StoreJobs, completion: @escaping (Result<EmbeddedLog, StoreError>) -> Void
    ) {
        jobs.run({
            Result { () throws(StoreError) in
                try EntryJournal.open(directory, on: fileSystem, mayBeNew: mayBeNew, wasClosed: wasClosed, now: now)
            }
        }) { opened in
            completion(opened.map { EmbeddedLog($0, jobs) })
        }
    }

    /// Writes a log that begins with an image, for `open`. Blocks until the disk has it. Replaces what an interrupted call has left.
    ///
    /// - Throws: if the log cannot be written or synced.
    public static func write(
        _ image: ClusterImage, to directory: String, on fileSystem: any FileSystem, now: WallTime
    ) throws(StoreError) {
        try EmbeddedStore.create(directory, on: fileSystem, beginningWith: Snapshot(of: image, time: now.timestamp))
    }

    private init(_ opened: EntryJournal.Opened, _ jobs: any StoreJobs) {
        notices = opened.notices
        storedAt = opened.storedAt
        contents = opened.deliveries
        journal = opened.journal
        self.jobs = jobs
    }

    public func follow(_ deliver: @escaping (MetadataDelivery) -> Void, caughtUp: @escaping () -> Void) {
        self.deliver = deliver
        for delivery in contents { deliver(delivery) }
        contents = []
        caughtUp()
    }

    public func propose(
        _ records: [MetadataRecord], behind predecessor: ProposalID, now: WallTime,
        completion: @escaping (ProposalOutcome) -> Void
    ) {
        run({ $0.append(records, behind: predecessor, now: now) }) { [self] appended in
            if !appended.entries.isEmpty { deliver(.entries(appended.entries)) }
            completion(appended.outcome)
        }
    }

    public func wantsSnapshot(now: WallTime) -> Bool { !isRunning && journal.wantsSnapshot(now: now) }

    public func writeSnapshot(of image: ClusterImage, now: WallTime, completion: @escaping (_ problem: String?) -> Void)
    {
        attempt({ try $0.writeSnapshot(of: image, now: now) }, completion: completion)
    }

    public func eraseHistory(
        before offset: Int64, keeping image: ClusterImage, now: WallTime,
        completion: @escaping (_ problem: String?) -> Void
    ) {
        attempt({ try $0.eraseHistory(keeping: image, now: now) }, completion: completion)
    }

    /// Ends the log after all earlier proposals. It goes on elsewhere from then on.
    public func move(to successor: LogSuccessor, now: WallTime, completion: @escaping (MoveOutcome) -> Void) {
        run({ $0.move(to: successor, now: now) }, completion: completion)
    }

    public func close(now: WallTime, completion: @escaping (_ problem: String?) -> Void) {
        attempt({ try $0.close(now: now) }, completion: completion)
    }

    // MARK: Jobs

    /// Runs `work` as a job, and reports the text of its error; nil if it has succeeded.
    private func attempt(
        _ work: @escaping @Sendable (inout EntryJournal) throws -> Void, completion: @escaping (String?) -> Void
    ) {
        let job: @Sendable (inout EntryJournal) -> String? = { journal in
            do {
                try work(&journal)
                return nil
            } catch {
                return "\(error)"
            }
        }
        run(job, completion: completion)
    }

    private func run<Outcome: Sendable>(
        _ work: @escaping @Sendable (inout EntryJournal) -> Outcome, completion: @escaping (Outcome) -> Void
    ) {
        waiting.append { [self] in
            let before = journal
            jobs.run({
                var journal = before
                let outcome = work(&journal)
                return (journal, outcome)
            }) { [self] (result: (EntryJournal, Outcome)) in
                journal = result.0
                isRunning = false
                completion(result.1)
                runNext()
            }
        }
        runNext()
    }

    private func runNext() {
        guard !isRunning, !waiting.isEmpty else { return }
        isRunning = true
        waiting.removeFirst()()
    }
}
