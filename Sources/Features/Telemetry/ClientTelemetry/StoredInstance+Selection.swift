import MartletBytes
import MartletClocks

/// Chooses the instances that are shown where not all fit. A push needs no permission, so users take turns: one with
/// many instances cannot hide those of another.
extension [StoredInstance] {
    /// The instances of each user that have pushed last.
    package func newest(limit: Int) -> [StoredInstance] {
        sorted { $0.reportedAt > $1.reportedAt }.prefixByTurnsOfUsers(limit)
    }

    /// The instances of each user that have pushed for longest, which are the same from one call to the next. Of two
    /// users with one instance id, only the first gets it, because Prometheus refuses a series that occurs twice.
    package func longestKnown(limit: Int) -> [StoredInstance] {
        let oldestFirst = sorted { ($0.firstReportedAt, $0.client.id) < ($1.firstReportedAt, $1.client.id) }
        var ids: Set<UUID> = []
        var distinct: [StoredInstance] = []
        for instance in oldestFirst {
            let isFirst = ids.insert(instance.client.id).inserted
            if isFirst { distinct.append(instance) }
        }
        return distinct.prefixByTurnsOfUsers(limit)
    }

    /// Takes the first instance of each user, then the second one of each, and so on.
    private func prefixByTurnsOfUsers(_ limit: Int) -> [StoredInstance] {
        var countsByUser: [String: Int] = [:]
        var turns: [[StoredInstance]] = []
        for instance in self {
            let turn = countsByUser[instance.client.principal] ?? 0
            countsByUser[instance.client.principal] = turn + 1
            if turn == turns.count { turns.append([]) }
            turns[turn].append(instance)
        }
        return Array(turns.joined().prefix(limit))
    }
}
