import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletClocks
import MartletCommandSession
import MartletPlainText

extension TransactionDescription {
    func ageText(now: WallTime) -> String { age(now: now).map(Waiting.text) ?? "-" }

    /// The first few partitions.
    var partitionsText: String {
        let shown = partitions.sorted().prefix(3).map(\.description)
        let rest = partitions.count - shown.count
        return shown.isEmpty ? "-" : shown.joined(separator: ", ") + (rest > 0 ? " and \(grouped(rest)) more" : "")
    }

    /// - Parameter open: what is open in its partitions, of any producer, ordered by offset.
    func text(_ open: [TopicPartition: [OpenTransaction]], now: WallTime, _ style: Style) -> String {
        let head = [
            style.bold(id.onOneLine), state.lowercasedWords.onOneLine, "producer \(producerId)",
            "epoch \(producerEpoch)",
            "timeout \(Waiting.text(Int64(timeoutMs)))", "coordinator \(coordinator)",
        ]
        var text = head.joined(separator: "  ") + "\n"
        if let clientHost { text += "  client \(clientId ?? "-") at \(clientHost)".onOneLine + "\n" }
        if let startTimeMs { text += "  open for \(ageText(now: now)), since \(Instant.text(startTimeMs))\n" }
        var table = TextTable(["partition", "start offset", "holds last stable offset"], indentation: 2)
        for partition in partitions.sorted() {
            let (offset, isOldest) = place(among: open[partition] ?? [])
            table.append([
                partition.description, offset.map(String.init) ?? "-", offset == nil ? "-" : isOldest ? "yes" : "no",
            ])
        }
        return table.isEmpty ? text : text + table.fitted
    }
}
