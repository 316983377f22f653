import MartletAdminCore
import MartletArgumentParsing
import MartletClocks
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletPlainText

/// The text of `martlet top`.
struct TopView {
    /// The raw value is the key that chooses it.
    enum Section: Character, CaseIterable {
        case topics = "t"
        case groups = "g"
        case clients = "c"
    }

    let cluster: String
    let style: Style
    var activity: ClusterActivity
    var time: WallTime
    /// Why there is no newer sample.
    var failure: String?
    var sections = Section.allCases

    mutating func update(_ sample: Result<ClusterActivity, ClientError>, at now: WallTime) {
        switch sample {
        case .success(let new):
            activity = new
            time = now
            failure = nil
        case .failure(let error): failure = error.message
        }
    }

    var text: String {
        let tables = sections.filter { count(of: $0) > 0 }.map { "\n" + table(of: $0, rows: .max).fitted }
        return "\(title)\n\(totals)\n\(tables.joined())"
    }

    /// Exactly `height` lines.
    func lines(width: Int, height: Int) -> [String] {
        func clipped(_ text: String) -> String { String(text.printable.prefix(width)) }
        var lines = [style.bold(clipped(title)), clipped(totals)]
        if let problem = failure ?? activity.problems.first?.message { lines.append(style.red(clipped(problem))) }
        for (section, rows) in zip(sections, shares(of: height - lines.count - 1 - 2 * sections.count)) {
            let table = table(of: section, rows: rows).layout(width: width).lines
            let absence =
                section == .clients && activity.clients == nil ? "the brokers do not report clients" : "no \(section)"
            lines += ["", count(of: section) > 0 ? style.bold(table[0]) : style.dim(clipped(absence))]
            lines += table.dropFirst()
        }
        lines += repeatElement("", count: height)
        return lines.prefix(height - 1) + [style.dim(clipped("q quit  t topics  g groups  c clients  a all"))]
    }

    private var title: String {
        var counts = [counted(activity.topics.count, "topic"), counted(activity.groups.count, "group")]
        if let clients = activity.clients { counts.append(counted(clients.count, "connection")) }
        return "\(cluster)  \(counts.joined(separator: ", "))"
    }

    private var totals: String {
        var parts = ["\(Instant.text(time.timestamp).prefix { $0 != "." })Z"]
        let records = activity.topics.compactMap(\.recordsIn)
        let rates = activity.topics.compactMap(\.summary.rates)
        if !records.isEmpty { parts.append("\(Cell.rate(records.reduce(0, +))) records/s") }
        if !rates.isEmpty {
            parts += ["\(Cell.byteRate(rates.sum.bytesIn))/s in", "\(Cell.byteRate(rates.sum.bytesOut))/s out"]
        }
        return parts.joined(separator: "  ")
    }

    /// Divides rows evenly among the sections. What one does not need goes to the others.
    private func shares(of rows: Int) -> [Int] {
        var shares = sections.map { _ in 0 }
        for _ in 0..<max(rows, 0) {
            let wanting = shares.indices.filter { shares[$0] < count(of: sections[$0]) }
            if let smallest = wanting.min(by: { shares[$0] < shares[$1] }) { shares[smallest] += 1 }
        }
        return shares
    }

    private func count(of section: Section) -> Int {
        switch section {
        case .topics: activity.topics.count
        case .groups: activity.groups.count
        case .clients: activity.clients?.count ?? 0
        }
    }

    private func table(of section: Section, rows: Int) -> TextTable {
        switch section {
        case .groups: return TextTable(groups: activity.groups.prefix(rows))
        case .clients: return TextTable(clients: (activity.clients ?? []).prefix(rows))
        case .topics:
            let sizes = SizeColumns(activity.topics.map(\.summary))
            var table = TextTable(["topic", "records/s", "in/s", "out/s"] + sizes.titles + ["offsets", ""])
            for row in activity.topics.prefix(rows) {
                let topic = row.summary
                let rates = [
                    Cell.rate(row.recordsIn), Cell.byteRate(topic.rates?.bytesIn), Cell.byteRate(topic.rates?.bytesOut),
                ]
                table.append(
                    [topic.name] + rates + sizes.cells(of: topic) + [Cell.count(topic.records), topic.trouble])
            }
            return table
        }
    }
}
