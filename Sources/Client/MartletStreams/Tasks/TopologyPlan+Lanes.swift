/// A repartition topic, between the operator that writes it and the source that reads it.
final class Repartitioning {
    let name: String
    /// One of the sources from which its records come.
    let upstream: Int
    /// Whether `withEventTime` has given its records other times than their inputs' timestamps.
    let hasOwnEventTime: Bool
    /// Of the topic's keys. Another encoding would send them to other partitions than those with their state.
    let meaning: StoreMeaning
    /// The indices of the store that keeps a sender's time, and of the receiver's `ReorderBuffer`. It is nil if no state
    /// depends on the order of the records.
    fileprivate(set) var stores: (clock: Int, buffer: Int)?

    init(name: String, upstream: Int, hasOwnEventTime: Bool, meaning: StoreMeaning) {
        self.name = name
        self.upstream = upstream
        self.hasOwnEventTime = hasOwnEventTime
        self.meaning = meaning
    }
}

/// What follows from the whole topology, once it is built.
extension TopologyPlan {
    /// Gives its stores to each repartitioning whose order matters.
    ///
    /// A sender's time is state too. So the order before an ordered repartitioning matters as well.
    func orderRepartitionings() {
        while let index = sources.indices.first(where: lacksOrder), let repartitioning = sources[index].repartitioning {
            let prefix = "\(repartitioning.name)-repartition"
            let clock = add(
                StoreDefinition(
                    name: "\(prefix)-clock", source: repartitioning.upstream, meaning: repartitioning.meaning))
            let buffer = add(StoreDefinition(name: "\(prefix)-buffer", source: index, hasDueResults: { true }))
            repartitioning.stores = (clock: clock, buffer: buffer)

            // Its records would wait for a barrier, and the barrier for the processing of its records.
            require(
                !graph.leads(from: index, to: repartitioning.upstream),
                "the records of repartitioning \(repartitioning.name) meet the stream from which they come, so their order "
                    + "would depend on timing: repartition that stream too, before the merge or the join")
            let direct = sources.indices.first { sources[$0].repartitioning == nil && graph.arePeers($0, index) }
            guard let direct, repartitioning.hasOwnEventTime else { continue }
            reject(
                because:
                    "the records of repartitioning \(repartitioning.name) have their own event times, but those of "
                    + "\(sources[direct].topic) come by their timestamps: repartition them too, before the merge or the join"
            )
        }
    }

    private func lacksOrder(source: Int) -> Bool {
        guard let repartitioning = sources[source].repartitioning else { return false }
        return repartitioning.stores == nil && affectsState(source: source)
    }

    private func affectsState(source: Int) -> Bool {
        joiningSources.contains { graph.arePeers($0, source) } || stores.contains { graph.arePeers($0.source, source) }
    }

    /// - Parameter members: the sources of a subtopology.
    func lanes(of members: [Int]) -> [LanePlan] {
        var lanes: [LanePlan] = []
        for first in graph.sorted(members) where !lanes.contains(where: { $0.sources.contains(first) }) {
            let awaited = members.filter { graph.leads(from: $0, to: first) }
            let senders = awaited.compactMap { sources[$0].upstream }
            let upstream = sources.indices.filter { source in senders.contains { graph.leads(from: source, to: $0) } }
            let lane = LanePlan(
                sources: awaited.filter { graph.arePeers($0, first) },
                earlierSources: awaited.filter { !graph.arePeers($0, first) }, upstream: graph.sorted(upstream),
                needsBarriers: affectsState(source: first) && (awaited.count > 1 || !upstream.isEmpty))
            lanes.append(lane)
        }
        return lanes
    }
}
