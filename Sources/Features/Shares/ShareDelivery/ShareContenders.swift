import Bytes

/// The members that fetch from one partition: how many records each may acquire, and which waiting fetches are woken.
///
/// With fair locks a member holds at most an equal part of the locks, and what is available is divided between those that wait.
public struct ShareContenders<Fetch: Equatable> {
    /// For so many milliseconds after its last fetch a member has its part of the locks.
    static var patience: Int64 { 5_000 }

    private var members: [Name: (session: UInt64, lastSeen: Int64)] = [:]
    /// The oldest first. One that is woken keeps its place until it has records or ends.
    private var waiting: [(fetch: Fetch, member: Name, isWoken: Bool)] = []

    public init() {}

    public var isEmpty: Bool { members.isEmpty && waiting.isEmpty }
    public var waitingFetches: [Fetch] { waiting.map(\.fetch) }

    /// - Returns: whether the member was not known.
    public mutating func note(_ member: Name, session: UInt64, now: Int64) -> Bool {
        members.updateValue((session, now), forKey: member) == nil
    }

    /// - Returns: false if the member has a newer session, which has taken over its locks.
    public mutating func remove(_ member: Name, session: UInt64) -> Bool {
        guard members[member]?.session ?? session == session else { return false }
        members[member] = nil
        return true
    }

    public mutating func removeSilentMembers(now: Int64) {
        for waiter in waiting { members[waiter.member]?.lastSeen = now }
        for (member, state) in members where now - state.lastSeen > Self.patience { members[member] = nil }
    }

    public mutating func wait(_ fetch: Fetch, of member: Name) {
        if let place = waiting.firstIndex(where: { $0.fetch == fetch }) {
            waiting[place].isWoken = false
        } else {
            waiting.append((fetch, member, false))
        }
    }

    public mutating func endWait(_ fetch: Fetch) { waiting.removeAll { $0.fetch == fetch } }

    /// Begins an acquisition with the member's allowance. `end` is the offset below which records may be read.
    public func beginAcquisition(
        by member: Name, _ demand: Acquisition.Demand, of records: InFlightRecords, below end: Int64, now: Int64,
        _ rules: ShareRules
    )
        -> Acquisition
    {
        var allowance = demand
        let free = freeLocks(for: member, records, rules)
        allowance.wanted = min(demand.wanted, free)
        if rules.sharesLocksFairly {
            let others = Int64(waiting.count { $0.isWoken && $0.member != member })
            allowance.limit = min(
                demand.limit, free, (records.availableCount(below: end, now: now) + others) / (others + 1))
        }
        return Acquisition(by: member, demand, allowance: allowance)
    }

    /// The fetches that should try again: at most one for each available record.
    public mutating func wake(for records: InFlightRecords, below end: Int64, now: Int64, _ rules: ShareRules)
        -> [Fetch]
    {
        guard waiting.contains(where: { !$0.isWoken }) else { return [] }
        let locks = records.ranges.filter { $0.holder != nil }
        let free = rules.maximumLocks - locks.reduce(0) { $0 + $1.offsets.length }
        let count = min(records.availableCount(below: end, now: now), free) - Int64(waiting.count { $0.isWoken })
        guard count > 0 else { return [] }
        let held = Dictionary(locks.map { ($0.holder, $0.offsets.length) }, uniquingKeysWith: +)
        let places = waiting.indices.filter { !waiting[$0].isWoken && held[waiting[$0].member] ?? 0 < part(rules) }
            .prefix(Int(count))
        for place in places { waiting[place].isWoken = true }
        return places.map { waiting[$0].fetch }
    }

    private func freeLocks(for member: Name, _ records: InFlightRecords, _ rules: ShareRules) -> Int64 {
        min(
            rules.maximumLocks - records.count { $0.holder != nil }, part(rules) - records.count { $0.holder == member }
        )
    }

    private func part(_ rules: ShareRules) -> Int64 {
        rules.sharesLocksFairly ? max(rules.maximumLocks / Int64(max(members.count, 1)), 1) : .max
    }
}
