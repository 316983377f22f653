import MartletAdminCore
import MartletKafkaMessages
import MartletMetadata
import MartletMirroring
import MartletPlainText
import MartletTextFormats

extension MirroredTopicStatus {
    package var isPromoted: Bool { partitions.allSatisfy { $0.mirroringState == .promoted } }
}

extension MirrorStatus {
    package typealias Row = (name: String, topic: MirroredTopicStatus, partition: MirroredPartitionStatus)

    package var mirrorState: MirrorSettings.State { self[.state].flatMap(MirrorSettings.State.init) ?? .running }

    /// All partitions, each with its name in this cluster.
    package var rows: [Row] {
        topics.flatMap { topic in topic.partitions.map { ("\(topic.name)-\($0.index)", topic, $0) } }
    }

    private var unpromoted: [MirroredPartitionStatus] {
        topics.flatMap(\.partitions).filter { $0.mirroringState != .promoted }
    }

    /// The offsets that all partitions together are behind, as far as that is known.
    package var lag: Int64 { unpromoted.compactMap(\.lag).reduce(0, &+) }

    package var behindText: String {
        unpromoted.map(\.behindMs).max().flatMap { $0 < 0 ? nil : Waiting.text($0) } ?? "-"
    }

    /// Whether something keeps a part of the mirror from being mirrored.
    package var isTroubled: Bool {
        problem != nil || unpromoted.contains { [.halted, .waiting, .unknown].contains($0.mirroringState) }
    }

    package var stateText: String {
        let halted = unpromoted.count { $0.mirroringState == .halted }
        if halted > 0 { return "\(mirrorState), \(counted(halted, "partition")) halted" }
        return mirrorState == .running && isTroubled ? "waiting" : mirrorState.rawValue
    }

    /// Why partitions are not being mirrored: a line for each reason.
    package var troubles: [String] {
        let troubled = rows.filter { $0.partition.problem != nil && $0.partition.mirroringState != .promoted }
        return (problem.map { [$0] } ?? [])
            + Dictionary(grouping: troubled) { $0.partition.problem ?? "" }.map { "\(named($1.map(\.name))): \($0)" }
            .sorted()
    }

    /// Where the schemas are, once that is chosen.
    package var contextLines: [String] {
        guard let context = self[.schemaContext] else { return [] }
        return [
            context == "."
                ? "schemas are mirrored as they are"
                : "schemas are in the context \(context): clients of the mirrored topics add /contexts/\(context) to schema.registry.url"
        ]
    }

    package var gapLines: [String] {
        rows.flatMap { name, _, partition in
            partition.gaps.map {
                "\(name): the source deleted offsets \($0.start) to \($0.end &- 1) before they were mirrored"
            }
        }
    }

    /// The transactions that promotions have aborted, by producer.
    package var abortedLines: [String] {
        let aborted = rows.filter { $0.partition.mirroringState == .promoted }.flatMap { row in
            row.partition.transactions.map {
                (producer: $0.producerId, place: "\(row.name) from offset \($0.firstOffset)")
            }
        }
        return Dictionary(grouping: aborted, by: \.producer).sorted { $0.key < $1.key }.map { producer, parts in
            "the transaction of producer \(producer) had not ended, and was aborted in \(parts.map(\.place).joined(separator: ", "))"
        }
    }

    package func haltAdvice(_ hint: (String) -> String) -> String {
        let halted = topics.filter { $0.partitions.contains { $0.mirroringState == .halted } }.map(\.name).joined(
            separator: " ")
        guard !halted.isEmpty else { return "" }
        return """
              To delete the mirrored topic and make it anew:  \(hint("martlet mirror recopy \(name) \(halted)"))
              To keep it, and stop following:       \(hint("martlet mirror promote \(name) \(halted) --now"))

            """
    }
}

extension MirrorStatus: JSONRepresentable {
    package var json: JSON {
        func known(_ number: Int64) -> JSON { .nullable(number < 0 ? nil : number) }
        let partitions = rows.map { _, topic, partition in
            JSON(members: [
                "topic": .string(topic.name), "sourceTopic": .string(topic.sourceName),
                "partition": .integer(partition.index),
                "state": .string("\(partition.mirroringState)"), "problem": .nullable(partition.problem),
                "startOffset": known(partition.startOffset), "committedOffset": known(partition.committedOffset),
                "verifiedOffset": known(partition.verifiedOffset), "sourceEndOffset": known(partition.sourceEndOffset),
                "lag": .nullable(partition.lag), "behindMs": known(partition.behindMs),
                "gaps": .array(
                    partition.gaps.map { JSON(members: ["start": .integer($0.start), "end": .integer($0.end)]) }),
                "unfinishedTransactions": .array(
                    partition.transactions.map {
                        JSON(members: ["producerId": .integer($0.producerId), "firstOffset": .integer($0.firstOffset)])
                    }),
            ])
        }
        return JSON(members: [
            "name": .string(name), "source": .nullable(self[.source]), "state": .string(mirrorState.rawValue),
            "settings": .object(settings.map { JSON.Member($0.name, .string($0.value)) }),
            "problem": .nullable(problem),
            "remarks": .array(remarks.map(JSON.string)), "groups": .integer(groups), "schemas": .integer(schemas),
            "lag": .integer(lag), "partitions": .array(partitions),
        ])
    }
}
