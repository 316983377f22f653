import Bytes
import PlainText
import TextFormats

/// New replicas for some partitions of a cluster.
package struct ReassignmentPlan {
    package struct Move: Equatable {
        package let partition: TopicPartition
        package let from: [Int32]
        package let to: [Int32]
        /// Bytes of one replica.
        package let size: Int64

        /// The brokers that have to replicate the partition.
        package var added: [Int32] { to.filter { !from.contains($0) } }
        package var bytes: Int64 { size * Int64(added.count) }
    }

    /// Why there is no plan.
    package struct Impossible: Error, Equatable {
        package let reason: String
        package let advice: String

    }

    package let before: ClusterLayout
    package private(set) var after: ClusterLayout

    package init(_ layout: ClusterLayout) {
        before = layout
        after = layout
    }

    /// The changes, ordered by partition.
    package var moves: [Move] {
        before.sortedPartitions.compactMap { id, old in
            guard let new = after.partitions[id], new.replicas != old.replicas else { return nil }
            return Move(partition: id, from: old.replicas, to: new.replicas, size: old.size)
        }
    }

    package var bytes: Int64 { moves.reduce(0) { $0 + $1.bytes } }

    mutating func place(_ partition: TopicPartition, on replicas: [Int32]) {
        after.partitions[partition]?.replicas = replicas
    }
}

// MARK: - Moving partitions to named brokers

extension PartitionSelection {
    /// Says what the selection names that does not exist; nil if all of it exists.
    ///
    /// - Parameter existing: partitions that the topic has.
    func absence(among existing: [Int32]) -> ReassignmentPlan.Impossible? {
        let missing = partitions?.first { !existing.contains($0) }
        guard existing.isEmpty || missing != nil else { return nil }
        let what = missing.map { "partition \($0) of topic" } ?? "topic"
        return ReassignmentPlan.Impossible(
            reason: "there is no \(what) \(topic)", advice: "'martlet topic list' shows the existing topics.")
    }
}

extension ReassignmentPlan {
    /// Moves topics, or some partitions of them, to these brokers.
    ///
    /// - Throws: if a topic, a partition or a broker does not exist.
    package mutating func move(_ selections: [PartitionSelection], to brokers: [Int32]) throws(Impossible) {
        for selection in selections {
            let chosen = selection.chosen(from: before.partitions.keys)
            if let absence = selection.absence(among: chosen.map(\.partition)) { throw absence }
            try move(chosen, to: brokers, isExact: selection.partitions != nil)
        }
    }

    /// Moves partitions to these brokers.
    ///
    /// - Parameter isExact: whether the first broker is to be the preferred leader of each partition. Otherwise the brokers take
    ///   turns, and a partition that is on them already keeps its order.
    mutating func move(_ partitions: [TopicPartition], to brokers: [Int32], isExact: Bool) throws(Impossible) {
        if let unknown = brokers.first(where: { id in !before.brokers.contains { $0.id == id } }) {
            throw Impossible(
                reason: "there is no broker \(unknown)",
                advice: "The brokers are \(before.brokers.map { "\($0.id)" }.joined(separator: ", ")).")
        }
        for partition in partitions {
            guard let state = before.partitions[partition] else { continue }
            if isExact {
                place(partition, on: brokers)
            } else if Set(state.replicas) != Set(brokers) {
                let turn = Int(partition.partition) % brokers.count
                place(partition, on: Array(brokers[turn...] + brokers[..<turn]))
            }
        }
    }
}

// MARK: - Emptying a broker

extension ReassignmentPlan {
    /// Gives all replicas of a broker to others: to racks that have none of the partition, and to brokers with few partitions.
    ///
    /// - Throws: if there is no such broker, or no other one can take one of its replicas.
    package mutating func drain(_ broker: Int32) throws(Impossible) {
        guard before.brokers.contains(where: { $0.id == broker }) else {
            throw Impossible(reason: "there is no broker \(broker)", advice: "'martlet cluster brokers' shows all.")
        }
        var counts = after.loads.mapValues(\.partitions)
        var stuck = 0
        for (id, state) in before.sortedPartitions where state.replicas.contains(broker) {
            let candidates = before.active.map(\.id).filter { !state.replicas.contains($0) }
            let choices = candidates.map { candidate in
                (id: candidate, replicas: state.replicas.map { $0 == broker ? candidate : $0 })
            }
            let best = choices.min { first, second in
                let racks = (before.rackCount(second.replicas), before.rackCount(first.replicas))
                if racks.0 != racks.1 { return racks.0 < racks.1 }
                return (counts[first.id, default: 0], first.id) < (counts[second.id, default: 0], second.id)
            }
            guard let best else {
                stuck += 1
                continue
            }
            counts[best.id, default: 0] += 1
            place(id, on: best.replicas)
        }
        guard stuck > 0 else { return }
        let verb = stuck == 1 ? "has" : "have"
        throw Impossible(
            reason: "\(counted(stuck, "partition")) of broker \(broker) \(verb) a replica on every other broker",
            advice: """
                Add a broker first, or give their topics fewer replicas (martlet cluster move TOPIC --to …). A broker on a \
                new machine can also take the place of this one, with the same node.id and an empty directory: \
                docs/CLUSTER.md says how.
                """)
    }
}

// MARK: - Using all brokers alike

extension ReassignmentPlan {
    /// Gives the running brokers as many partitions each, and lets each be the preferred leader of as many: of every topic, since
    /// topics differ in their traffic, and of all together. It moves small partitions first, and leaves none on fewer racks than before.
    package mutating func balance() {
        let all = before.partitions.sorted { ($0.value.size, $0.key) < ($1.value.size, $1.key) }.map(\.key)
        let topics = Dictionary(grouping: all, by: \.topic).sorted { $0.key < $1.key }.map(\.value)
        for share in [Share.replicas, .leaders] {
            repeat {
                for topic in topics { _ = even(share, of: topic) }
            } while even(share, of: all)
        }
    }

    private enum Share {
        case replicas, leaders
    }

    /// Hands partitions from brokers that have many to those that have few, and makes no topic less even. False if none can be.
    private mutating func even(_ share: Share, of partitions: [TopicPartition]) -> Bool {
        var (total, byTopic) = ([Int32: Int](), [String: [Int32: Int]]())
        func count(_ partition: TopicPartition, on broker: Int32, _ change: Int) {
            total[broker, default: 0] += change
            byTopic[partition.topic, default: [:]][broker, default: 0] += change
        }
        for partition in partitions {
            for broker in after.partitions[partition]?.replicas.prefix(share == .leaders ? 1 : .max) ?? [] {
                count(partition, on: broker, 1)
            }
        }
        var hasChanged = false
        search: while true {
            for (more, fewer) in unequal(total) {
                for partition in partitions {
                    let counts = byTopic[partition.topic] ?? [:]
                    guard counts[more, default: 0] > counts[fewer, default: 0],
                        let replicas = handOver(share, of: partition, from: more, to: fewer)
                    else { continue }
                    place(partition, on: replicas)
                    count(partition, on: more, -1)
                    count(partition, on: fewer, 1)
                    hasChanged = true
                    continue search
                }
            }
            return hasChanged
        }
    }

    /// Pairs of running brokers whose counts differ by two or more, the largest difference first.
    private func unequal(_ counts: [Int32: Int]) -> [(more: Int32, fewer: Int32)] {
        let brokers = before.active.map { (id: $0.id, count: counts[$0.id, default: 0]) }
        let pairs = brokers.flatMap { more in
            brokers.filter { more.count - $0.count >= 2 }.map { (more: more, fewer: $0) }
        }
        return pairs.sorted { first, second in
            let differences = (first.more.count - first.fewer.count, second.more.count - second.fewer.count)
            if differences.0 != differences.1 { return differences.0 > differences.1 }
            return (first.more.id, first.fewer.id) < (second.more.id, second.fewer.id)
        }.map { ($0.more.id, $0.fewer.id) }
    }

    /// The replicas of a partition after one broker has taken its replica or its lead from another; nil if that cannot be.
    private func handOver(_ share: Share, of partition: TopicPartition, from: Int32, to: Int32) -> [Int32]? {
        guard let replicas = after.partitions[partition]?.replicas else { return nil }
        if share == .leaders {
            return replicas.first == from && replicas.contains(to) ? [to] + replicas.filter { $0 != to } : nil
        }
        guard replicas.contains(from), !replicas.contains(to) else { return nil }
        let moved = replicas.map { $0 == from ? to : $0 }
        return after.rackCount(moved) >= after.rackCount(replicas) ? moved : nil
    }
}

extension ClusterLayout {
    /// The number of partitions that each broker leads as soon as the preferred replicas lead.
    package var preferredLeaders: [Int32: Int] {
        partitions.values.reduce(into: [:]) { counts, state in
            if let first = state.replicas.first { counts[first, default: 0] += 1 }
        }
    }
}

extension ReassignmentPlan.Move: JSONRepresentable {
    package var json: JSON {
        func list(_ ids: [Int32]) -> JSON { .array(ids.map { .integer($0) }) }
        return partition.json.merging(JSON(members: ["from": list(from), "to": list(to), "bytes": .integer(bytes)]))
    }
}
