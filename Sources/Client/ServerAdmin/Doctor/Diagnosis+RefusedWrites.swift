import MartletPlainText

extension Diagnosis {
    private static let maximumRefusalFindings = 20

    mutating func examineRefusedWrites(on nodes: [ClusterFacts.Node]) {
        let summaries = RefusedWriteSummary.summarize(nodes.flatMap { $0.refusedWrites ?? [] }).quietestFirst
        for summary in summaries.prefix(Self.maximumRefusalFindings) {
            find(
                .warning, "writes.refused", summary.text,
                why: """
                    Nothing of a refused write is stored, and some producers drop it without an error. This finding \
                    ends an hour after the last refusal.
                    """,
                fix: summary.advice(for: .other))
        }
        let omitted = summaries.dropFirst(Self.maximumRefusalFindings)
        if !omitted.isEmpty {
            let clients = Set(omitted.map(\.key.clientID.printable)).sorted()
            find(
                .warning, "writes.refused", "further writes were refused, by the clients \(named(clients))",
                why: "There are too many to list here.", fix: "search the brokers' logs for 'refused a write'")
        }
        let unchecked = nodes.filter { $0.refusedWrites == nil }.map { "broker \($0.id)" }
        if !unchecked.isEmpty {
            find(
                .note, "writes.unchecked", "refused writes were not checked on \(named(unchecked))",
                why: "A broker has not responded, or its version does not keep them.",
                fix: "try again, or finish the upgrade")
        }
    }
}

extension [RefusedWriteSummary] {
    /// Users and clients with few summaries come first, so that one with many cannot push them off the list.
    fileprivate var quietestFirst: Self {
        let countsByUser = Dictionary(grouping: self, by: \.key.principal).mapValues(\.count)
        let countsByClient = Dictionary(grouping: self, by: \.key.clientID).mapValues(\.count)
        func counts(of summary: RefusedWriteSummary) -> (ofUser: Int, ofClient: Int) {
            (countsByUser[summary.key.principal] ?? 0, countsByClient[summary.key.clientID] ?? 0)
        }
        return sorted { counts(of: $0) < counts(of: $1) }
    }
}
