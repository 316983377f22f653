import Admin
import ArgumentParsing
import Bytes
import KafkaClientCore
import TextFormats

extension TransactionDescription {
    /// For how many milliseconds the transaction has been open.
    func age(now: Int64) -> Int64? { startTimeMs.map { max(0, now - $0) } }

    func ageText(now: Int64) -> String { age(now: now).map(Waiting.text) ?? "-" }

    /// The first few partitions.
    var partitionsText: String {
        let shown = partitions.sorted().prefix(3).map(\.description)
        let rest = partitions.count - shown.count
        return shown.isEmpty ? "-" : shown.joined(separator: ", ") + (rest > 0 ? " and \(grouped(rest)) more" : "")
    }

    /// - Parameter open: what is open in its partitions, of any producer, ordered by offset.
    func text(_ open: [TopicPartition: [OpenTransaction]], now: Int64, _ style: Style) -> String {
        let head = [
            style.bold(id.printable), state.lowercasedWords.printable, "producer \(producerId)",
            "epoch \(producerEpoch)",
            "timeout \(Waiting.text(Int64(timeoutMs)))", "coordinator \(coordinator)",
        ]
        var text = head.joined(separator: "  ") + "\n"
        if let clientHost { text += "  client \(clientId ?? "-") at \(clientHost)".printable + "\n" }
        if let startTimeMs { text += "  open for \(ageText(now: now)), since \(Instant.text(startTimeMs))\n" }
        var table = TextTable(["partition", "start offset", "holds last stable offset"], indentation: 2)
        for partition in partitions.sorted() {
            let (offset, isOldest) = place(among: open[partition] ?? [])
            table.append([
                partition.description, offset.map(String.init) ?? "-", offset == nil ? "-" : isOldest ? "yes" : "no",
            ])
        }
        return table.isEmpty ? text : text + table.text
    }

    /// - Parameter open: as for `text`; nil leaves the offsets out.
    func json(_ open: [TopicPartition: [OpenTransaction]]? = nil, now: Int64) -> JSON {
        let rows = partitions.sorted().map { partition in
            let place = open.map { self.place(among: $0[partition] ?? []) }
            return JSON(members: [
                "topic": .string(partition.topic), "partition": .integer(partition.partition),
                "startOffset": place.map { .nullable($0.offset) },
                "holdsLastStableOffset": place.map { .bool($0.isOldest) },
            ])
        }
        return JSON(members: [
            "transactionalId": .string(id), "state": .string(state), "producerId": .integer(producerId),
            "producerEpoch": .integer(producerEpoch), "coordinator": .integer(coordinator),
            "timeoutMs": .integer(timeoutMs), "startTimeMs": .nullable(startTimeMs), "openMs": .nullable(age(now: now)),
            "client": .nullable(clientId), "host": .nullable(clientHost), "partitions": .array(rows),
        ])
    }

    private func place(among open: [OpenTransaction]) -> (offset: Int64?, isOldest: Bool) {
        (open.first { $0.producerId == producerId }?.startOffset, open.first?.producerId == producerId)
    }
}

extension JSON {
    static func nullable(_ number: Int64?) -> JSON { number.map { .integer($0) } ?? .null }

    static func nullable(_ text: String?) -> JSON { text.map { .string($0) } ?? .null }
}
