import MartletBytes
import MartletClocks

/// The members that fetch from one partition: how many records each may acquire, and which waiting fetches are woken.
///
/// With fair locks a member holds at most an equal part of the locks, and what is available is divided between those
/// that wait. Otherwise the first member could take all locks with one large batch, and leave the others idle.
public struct ShareContenders<Fetch: Equatable> {
    private struct Member {
        let session: UInt64
        var lastSeen: MonotonicTime
    }

    private struct Waiter {
        let fetch: Fetch
        let member: Name
        var isWoken = false
    }

    /// For so long after its last fetch a member keeps its part of the locks.
    private static var memberTimeout: Interval { .seconds(5) }

    private var members: [Name: Member] = [:]
    /// The oldest first. One that is woken keeps its position until it has records or ends.
    private var waiters: [Waiter] = []

    public init() {}

    public var isEmpty: Bool { members.isEmpty && waiters.isEmpty }
    public var waitingFetches: [Fetch] { waiters.map(\.fetch) }

    /// Records that a member has fetched, and returns whether it is new.
    public mutating func register(_ member: Name, session: UInt64, now: MonotonicTime) -> Bool {
        let previous = members.updateValue(Member(session: session, lastSeen: now), forKey: member)
        return previous == nil
    }

    /// Whether the member has since fetched in another session, which has taken over its locks.
    public func isSuperseded(session: UInt64, of member: Name) -> Bool {
        guard let current = members[member] else { return false }
        return current.session != session
    }

    public mutating func remove(_ member: Name) { members[member] = nil }

    /// Removes the members that have neither fetched nor waited for `memberTimeoutMs`.
    public mutating func removeSilentMembers(now: MonotonicTime) {
        for waiter in waiters { members[waiter.member]?.lastSeen = now }
        for (name, member) in members where now - member.lastSeen > Self.memberTimeout { members[name] = nil }
    }

    /// Lets a fetch wait, or wait again after it was woken in vain.
    public mutating func wait(_ fetch: Fetch, of member: Name) {
        if let index = waiters.firstIndex(where: { $0.fetch == fetch }) {
            waiters[index].isWoken = false
        } else {
            waiters.append(Waiter(fetch: fetch, member: member))
        }
    }

    public mutating func endWait(_ fetch: Fetch) { waiters.removeAll { $0.fetch == fetch } }

    /// Begins an acquisition with the member's allowance. `end` is the offset below which records may be read.
    public func beginAcquisition(
        by member: Name, demand: Acquisition.Demand, of records: InFlightRecords, below end: Int64, now: MonotonicTime,
        rules: ShareRules
    ) -> Acquisition {
        let heldByMember = records.count { $0.holder == member }
        let freeLocks = min(rules.maximumLocks - records.acquiredCount, locksPerMember(rules) - heldByMember)
        var allowance = demand
        allowance.softLimit = min(demand.softLimit, freeLocks)
        if rules.sharesLocksFairly {
            // The other woken fetches are on their way here. This one takes an equal part, rounded up.
            let others = Int64(waiters.count { $0.isWoken && $0.member != member })
            let available = records.availableCount(below: end, now: now)
            let equalPart = (available + others) / (others + 1)
            allowance.hardLimit = min(demand.hardLimit, freeLocks, equalPart)
        }
        return Acquisition(by: member, demand: demand, allowance: allowance)
    }

    /// Returns the fetches that should try again, and marks them as woken: at most one for each available record.
    public mutating func wake(for records: InFlightRecords, below end: Int64, now: MonotonicTime, rules: ShareRules)
        -> [Fetch]
    {
        guard waiters.contains(where: { !$0.isWoken }) else { return [] }
        let freeLocks = rules.maximumLocks - records.acquiredCount
        let acquirable = min(records.availableCount(below: end, now: now), freeLocks)
        let limit = acquirable - Int64(waiters.count { $0.isWoken })
        guard limit > 0 else { return [] }

        var heldLocks: [Name: Int64] = [:]
        for range in records.ranges {
            if let holder = range.holder { heldLocks[holder, default: 0] += range.offsets.length }
        }
        var woken: [Fetch] = []
        for index in waiters.indices {
            let waiter = waiters[index]
            guard !waiter.isWoken, heldLocks[waiter.member, default: 0] < locksPerMember(rules) else { continue }
            waiters[index].isWoken = true
            woken.append(waiter.fetch)
            if woken.count == limit { break }
        }
        return woken
    }

    private func locksPerMember(_ rules: ShareRules) -> Int64 {
        guard rules.sharesLocksFairly else { return .max }
        let memberCount = Int64(max(members.count, 1))
        return max(rules.maximumLocks / memberCount, 1)
    }
}
