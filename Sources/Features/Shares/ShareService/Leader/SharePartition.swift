import BrokerCore
import BugInjection
import Bytes
import KafkaMessages
import KafkaProtocol
import LogStorage
import Metadata
import Partitions
import Replication
import Runtime
import ShareDelivery

/// One partition for one share group, at its leader. It is closed when the lead or the claim is lost; the next fetch makes a new one.
final class SharePartition: PartitionSubscriber {
    static let noLocks = ShareError(
        .invalidRecordState, "The locks of this partition have ended: it was idle, or has a new leader.")

    let group: Name
    let hosted: HostedPartition
    let environment: ShareEnvironment
    var rules: ShareRules { didSet { settle() } }
    /// nil until it is loaded, and after it is closed.
    var records: InFlightRecords?
    var subscriberPlace = 0
    /// Of the last batch that was read, to guess how many bytes the next fetch needs.
    var lastBatch = (bytes: 1 << 10, records: 1)
    var storage = ShareStateWriter.Progress()
    var deadLetterStatus = DeadLetterWriter.Status()
    private(set) var isClosed = false
    private(set) var contenders = ShareContenders<ShareFetchID>()
    private var alarm: (deadline: Int64, token: DeadlineToken)?

    init(_ group: Name, _ hosted: HostedPartition, _ environment: ShareEnvironment) {
        (self.group, self.hosted, self.environment, rules) = (
            group, hosted, environment, environment.settings.rules(of: group)
        )
        hosted.replica.consumers.subscribe(self)
    }

    var state: ShareStateWriter { ShareStateWriter(partition: self) }
    var now: Int64 { environment.loop.nowMs }
    /// The offset below which the group may read.
    var end: Int64 { rules.readsCommitted ? hosted.replica.lastStableOffset : hosted.replica.highWatermark }

    var description: ShareStateResult {
        var result = ShareStateResult(.none, state.snapshot)
        result.deadLetterProblem = deadLetterStatus.problem
        result.holders = (records?.ranges ?? []).compactMap { range in
            guard let member = range.holder else { return nil }
            var row = ShareStateResponse.Holder()
            (row.memberId, row.firstOffset, row.lastOffset) = (
                member.text, range.offsets.lowerBound, range.offsets.upperBound - 1
            )
            return row
        }
        return result
    }

    /// Called for each fetch. Before a new member gets records the claim is checked, since the group may have been reset meanwhile.
    func note(_ member: ShareMember, isNew: Bool) {
        // All without a session count as one member, whose claim is checked from time to time.
        let isUnknown = contenders.note(member.session == nil ? "" : member.id, session: member.session ?? 0, now: now)
        guard records != nil else { return state.load(createsGroup: member.session == nil) }
        if isUnknown || (member.session == nil ? now - storage.lastWrite > 2_000 : isNew) { state.checkClaim() }
    }

    func acknowledge(_ runs: [AcknowledgementRun], by member: Name, then: @escaping (ShareError?) -> Void) {
        guard records != nil else { return then(Self.noLocks) }
        do { try records?.acknowledge(runs, by: member, now: now, rules) } catch { return then(error) }
        settle()
        if PlantedBug.acceptAcknowledgedBeforeStored.isOn { return then(nil) }
        state.whenStored {
            then($0 == .none ? nil : ShareError($0, "It is not known whether the acknowledgements are stored."))
        }
    }

    /// nil if nothing can be acquired now.
    func beginAcquisition(by member: Name, _ demand: Acquisition.Demand) -> Acquisition? {
        guard let records, !storage.isFailing else { return nil }
        return contenders.beginAcquisition(by: member, demand, of: records, below: end, now: now, rules)
    }

    /// Calls `then` with true when the records may be sent; else takes the acquisition back.
    ///
    /// The claim may have ended in two ways. Another replica may lead. Or the group was reset, which only its members prevent,
    /// and a worker without a session is none.
    func confirm(_ acquisition: Acquisition, for member: ShareMember, then: @escaping (Bool) -> Void) {
        let replicas = environment.topics[hosted.topicID]?.route(hosted.id.partition)?.state.replicas
        if replicas?.count != 1 || member.session == nil { state.checkClaim() }
        state.whenClaimIsChecked { [self] error in
            if error != .none {
                records?.withdraw(acquisition, now: now)
                settle()
            }
            for range in acquisition.ranges where error == .none {
                environment.counts.delivered += range.offsets.length
                if range.deliveries > 1 { environment.counts.redelivered += range.offsets.length }
            }
            then(error == .none)
        }
    }

    func wait(_ fetch: ShareFetchID, of member: Name) {
        guard !isClosed else { return environment.wake(fetch) }
        contenders.wait(fetch, of: member)
        wakeFetches()
    }

    func endWait(_ fetch: ShareFetchID) {
        contenders.endWait(fetch)
        wakeFetches()
    }

    func wakeAllFetches() { for fetch in contenders.waitingFetches { environment.wake(fetch) } }

    func release(_ member: ShareMember) {
        guard let session = member.session, contenders.remove(member.id, session: session) else { return }
        records?.release(heldBy: member.id, now: now, rules)
        settle()
    }

    /// Does what follows from a change of `records`.
    func settle() {
        skipDeletedRecords()
        DeadLetterWriter(partition: self).goOn()
        state.storeChanges()
        wakeFetches()
        guard let deadline = records?.nextDeadline(after: now), deadline < alarm?.deadline ?? .max else { return }
        if let alarm { environment.loop.cancel(alarm.token) }
        alarm = (
            deadline,
            environment.loop.schedule(after: .milliseconds(max(deadline - now, 1))) { [self] in expireLocks() }
        )
    }

    func partitionMoved(bytes: Int) { if bytes == 0 { settle() } else { wakeFetches() } }

    func partitionClosed() { close() }

    /// Called every second.
    func closeIfIdle() {
        state.failOverdueWaiters()
        contenders.removeSilentMembers(now: now)
        wakeFetches()
        if contenders.isEmpty, state.isIdle,
            records?.ranges.contains(where: { $0.holder != nil || $0.isArchiving }) != true
        {
            close()
        }
    }

    func close() {
        guard !isClosed else { return }
        (isClosed, records) = (true, nil)
        hosted.replica.consumers.unsubscribe(self)
        if let alarm = alarm.take() { environment.loop.cancel(alarm.token) }
        wakeAllFetches()
        state.failAllWaiters()
    }

    private func expireLocks() {
        alarm = nil
        let held = { [self] in records?.count { $0.holder != nil } ?? 0 }
        let before = held()
        records?.expireLocks(now: now, rules)
        environment.counts.expiredLocks += before - held()
        settle()
    }

    private func skipDeletedRecords() {
        guard let start = records?.startOffset, start < hosted.log.logStartOffset else { return }
        let finished = { [self] in records.map { $0.nextOffset - $0.count { _ in true } } ?? 0 }
        let before = finished()
        records?.skip(start..<hosted.log.logStartOffset)
        environment.counts.deleted += finished() - before
    }

    private func wakeFetches() {
        guard let records, !storage.isFailing else { return }
        for fetch in contenders.wake(for: records, below: end, now: now, rules) { environment.wake(fetch) }
    }
}
