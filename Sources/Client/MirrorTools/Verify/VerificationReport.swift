import MartletBytes
import MartletMirroring
import MartletPlainText
import MartletTextFormats

/// What `mirror verify` has found.
package struct VerificationReport {
    let checks: [PartitionCheck]
    /// Why mirrored topics could not be compared.
    let problems: [TopicPartition: String]

    private func total(_ count: (RecordComparison.Outcome) -> Int64) -> Int64 {
        checks.map { count($0.comparison.outcome) }.reduce(0, +)
    }

    private var sortedProblems: [(key: TopicPartition, value: String)] { problems.sorted { $0.key < $1.key } }

    /// Whether all was compared, and no difference was found.
    package var isEqual: Bool { total(\.different) == 0 && problems.isEmpty }

    /// - Parameter width: of the table, at most.
    package func text(width: Int) -> String {
        var table = TextTable(["partition", "up to", "equal", "retention", "compaction", "different"], overflow: .wrap)
        var lines: [String] = []
        for check in checks {
            let name = check.mirrored.name
            let outcome = check.comparison.outcome
            let counts = [outcome.equal, outcome.retention, outcome.compaction, outcome.different]
            table.append(["\(name)", "\(check.offsets.upperBound)"] + counts.map { "\($0)" })
            lines += outcome.examples.map { "\(name): offset \($0.offset) \($0.finding)" }
            let more = outcome.different - Int64(outcome.examples.count)
            if more > 0 { lines.append("\(name): and \(grouped(more)) more") }
            if outcome.deletedAtTarget > 0 {
                lines.append(
                    "\(name): its own retention has deleted \(counted(outcome.deletedAtTarget, "record")) that the source still has"
                )
            }
            if check.endsAtOpenTransaction {
                lines.append(
                    "\(name): the comparison ends at an open transaction, at offset \(check.offsets.upperBound)")
            }
            if outcome.unchecked > 0 {
                lines.append(
                    "\(name): \(counted(outcome.unchecked, "compacted record")) not checked for a missed deletion: there are too many keys"
                )
            }
            if check.offsets.lowerBound > 0 {
                lines.append("\(name): the table of offsets begins at \(check.offsets.lowerBound)")
            }
        }
        lines += sortedProblems.map { "\($0.key) is not compared: \($0.value)" }
        let different = total(\.different)
        lines.append(
            "\(counted(total(\.equal), "record")) equal, \(different == 0 ? "no difference" : counted(different, "difference"))"
                + (problems.isEmpty ? "" : ", \(counted(problems.count, "partition")) not compared"))
        return (table.isEmpty ? "" : table.text(width: width)) + lines.map { $0.onOneLine + "\n" }.joined()
    }

    /// One for each partition.
    package var objects: [JSON] {
        let compared = checks.map { check in
            let outcome = check.comparison.outcome
            let examples = outcome.examples.map {
                JSON(members: ["offset": .integer($0.offset), "finding": .string($0.finding)])
            }
            return JSON(members: [
                "topic": .string(check.mirrored.name.topic), "partition": .integer(check.mirrored.name.partition),
                "problem": .null, "startOffset": .integer(check.offsets.lowerBound),
                "endOffset": .integer(check.offsets.upperBound), "equal": .integer(outcome.equal),
                "retention": .integer(outcome.retention), "deletedAtTarget": .integer(outcome.deletedAtTarget),
                "compaction": .integer(outcome.compaction),
                "different": .integer(outcome.different), "differences": .array(examples),
            ])
        }
        return compared
            + sortedProblems.map { name, problem in
                JSON(members: [
                    "topic": .string(name.topic), "partition": .integer(name.partition), "problem": .string(problem),
                ])
            }
    }
}
