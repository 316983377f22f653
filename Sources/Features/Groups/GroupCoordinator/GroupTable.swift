import MartletBytes
import MartletCoordination
import MartletQuotas

/// The groups of a machine, and the number of groups of each protocol and state. Changes can be reverted until they are
/// committed.
struct GroupTable {
    private var groups = RevertibleDictionary<Name, Group>()
    /// The stored owners. While the log is loaded, one may come before its group.
    private(set) var owners = RevertibleDictionary<Name, StateOwner>()
    private let ledger: GroupLedger
    private let tally: GroupTally
    /// Groups that their first offset has created, and of which nothing else is stored.
    private var founded = UndoJournal<(name: Name, group: ClassicGroup)>()

    init(ledger: GroupLedger) {
        self.ledger = ledger
        tally = GroupTally(ledger: ledger)
    }

    var current: [Name: Group] { groups.current }
    var stateCounts: GroupCounts { tally.counts }

    subscript(name: Name) -> Group? { groups[name] }

    mutating func set(_ name: Name, to group: Group?, in version: StateVersion) {
        let previous = groups.set(name, group, in: version)
        tally.replace(previous, by: group, named: name)
        if previous == nil { chargeOwner(of: name) }
    }

    mutating func setOwner(of name: Name, to owner: StateOwner?, in version: StateVersion) {
        owners.set(name, owner, in: version)
        chargeOwner(of: name)
    }

    /// The ledger forgets an owner with its group, also if the group is gone only during a change of its protocol.
    private func chargeOwner(of name: Name) {
        if let owner = owners[name] { ledger.assign(name, to: owner) }
    }

    /// Creates a group that only stores offsets. If the write of its first offset fails, the group is removed, unless a
    /// member has joined.
    mutating func found(_ name: Name, in version: StateVersion) {
        let group = ClassicGroup()
        set(name, to: .classic(group), in: .loaded)
        founded.append((name, group), in: version)
    }

    mutating func commit(upTo version: StateVersion) {
        groups.commit(upTo: version)
        owners.commit(upTo: version)
        founded.commit(upTo: version)
    }

    /// - Returns: the names of the groups that were changed back, and the classic groups that were removed, in which
    ///   requests may wait.
    mutating func revert(to version: StateVersion) -> (restored: Set<Name>, displaced: [ClassicGroup]) {
        var undone: [ClassicGroup] = []
        var names: Set<Name> = []
        groups.revert(to: version) { [tally] name, gone, restored in
            names.insert(name)
            tally.replace(gone, by: restored, named: name)
            if case .classic(let group)? = gone { undone.append(group) }
        }
        var founded: [(name: Name, group: ClassicGroup)] = []
        self.founded.revert(to: version) { founded.append($0) }
        for (name, group) in founded where group.isUnused {
            // Another group may have the name by now.
            if case .classic(let current)? = groups[name], current === group { set(name, to: nil, in: .loaded) }
        }
        owners.revert(to: version)
        for name in names { chargeOwner(of: name) }
        return (names, undone.filter { $0.tally == nil })
    }
}

/// Counts groups by protocol and state, and their memory. Classic groups change in place, and report that with `moved`
/// and `resized`.
final class GroupTally {
    private(set) var counts = GroupCounts()
    private let ledger: GroupLedger

    init(ledger: GroupLedger) { self.ledger = ledger }

    func replace(_ previous: Group?, by group: Group?, named name: Name) {
        if case .classic(let classic)? = previous { classic.tally = nil }
        if case .classic(let classic)? = group {
            classic.tally = self
            classic.name = name
        }
        resized(name, by: (group?.byteCount(named: name) ?? 0) - (previous?.byteCount(named: name) ?? 0))
        count(group: previous, change: -1)
        count(group: group, change: 1)
    }

    /// A classic group that is counted here has changed its state.
    func moved(from previous: ClassicGroup.State, to state: ClassicGroup.State) {
        change(&counts.classic, state: previous.name, by: -1)
        change(&counts.classic, state: state.name, by: 1)
    }

    func resized(_ name: Name, by bytes: Int) { ledger.add(bytes, to: name) }

    private func count(group: Group?, change: Int) {
        switch group {
        case nil: break
        case .classic(let group)?: self.change(&counts.classic, state: group.state.name, by: change)
        case .modern(let group)?:
            self.change(&counts.modern[group.kind, default: [:]], state: group.stateName, by: change)
            if counts.modern[group.kind]?.isEmpty == true { counts.modern[group.kind] = nil }
        }
    }

    /// Removes a count that reaches zero.
    private func change(_ counts: inout [String: Int], state: String, by change: Int) {
        let count = counts[state, default: 0] + change
        precondition(count >= 0, "a group is counted before it is removed")
        counts[state] = count == 0 ? nil : count
    }
}
