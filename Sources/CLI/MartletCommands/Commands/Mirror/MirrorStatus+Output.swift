import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletMetadata
import MartletMirroring
import MartletPlainText
import MartletServerAdmin

extension MirrorStatus {
    /// - Parameter hint: completes a suggested command.
    func text(_ style: Style, hint: (String) -> String) -> String {
        var head = [style.bold(name), "from \(self[.source] ?? "")".onOneLine, stateText]
        if let limit = self[.bytesPerSecond].flatMap({ Int64($0) }) { head.append("at most \(byteCountText(limit))/s") }
        if roundAgeMs >= 0 { head += [counted(groups, "group"), counted(schemas, "schema")] }
        var table = TextTable(
            ["partition", "state", "verified", "source end", "lag", "behind"], indentation: 2, overflow: .wrap)
        for (name, _, partition) in rows {
            let numbers = [partition.verifiedOffset, partition.sourceEndOffset, partition.lag ?? -1].map {
                $0 < 0 ? "-" : "\($0)"
            }
            let isTimed = partition.behindMs >= 0 && partition.mirroringState != .promoted
            table.append(
                [name, "\(partition.mirroringState)"] + numbers + [isTimed ? Waiting.text(partition.behindMs) : "-"])
        }
        let nothing = "  no topic of the source matches \(self[.topics] ?? "")".onOneLine + "\n"
        let notes = troubles + gapLines + abortedLines + remarks + contextLines
        return head.joined(separator: "  ") + "\n"
            + (table.isEmpty && problem == nil ? nothing : table.isEmpty ? "" : table.fitted)
            + notes.map { "  \($0.onOneLine)\n" }.joined() + haltAdvice(hint)
    }
}
