import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText

struct TopicDescribeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "describe", abstract: "Show the settings, replicas, offsets and sizes of topics",
            discussion: "The status is 1 if a partition has no leader that responds, so that its figures are missing.",
            examples: [
                Example("one topic", "martlet topic describe orders"),
                Example("all topics, one JSON object per line", "martlet topic describe --json"),
            ], seeAlso: ["martlet topic list", "martlet config get"])
    }

    @Argument(isRequired: false, valueName: "TOPIC", kind: .topic, help: "Names of the topics. (default: all)")
    var topics: [String]
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let results = try session.call {
                session.admin.topics.describe(topics.isEmpty ? nil : topics, withAwaitedBrokers: !json, completion: $0)
            }
            try show(results, session)
        }
    }

    private func show(_ results: [Result<TopicDescription, ClientError>], _ session: ClusterSession) throws {
        var output = ""
        var hasFailed = false
        var uncounted: [String] = []
        for result in results {
            let problem: ClientError?
            switch result {
            case .success(let found):
                output += json ? found.jsonLine : description(found, session.terminal.outputStyle)
                output += advice(on: found.topic.name, found.awaitedBrokers, session)
                if found.summary?.records == nil { uncounted.append(found.topic.name) }
                problem = found.settingsError
            case .failure(let error): problem = error
            }
            if let problem {
                hasFailed = true
                session.write(output)
                output = ""
                session.report(problem)
            }
        }
        session.write(output)
        guard uncounted.isEmpty else {
            return try session.failIfIncomplete(because: [unknownFiguresText(of: uncounted)])
        }
        if hasFailed { throw ExitCode.failure }
    }

    private func description(_ found: TopicDescription, _ style: Style) -> String {
        let topic = found.topic
        let count = topic.partitions.count
        let head = "\(style.bold(topic.name))  \(counted(count, "partition"))"
        var text = "\(head)  id \(topic.id)\(topic.isInternal ? "  internal" : "")"
        if let records = found.summary?.records { text += "  \(countedByOffsets(records, "record"))" }
        text += found.summary?.size.map { "  \(byteCountText($0))\n" } ?? "\n"
        if let summary = found.summary, let size = summary.remoteSize {
            let point = summary.restorePointAgeMs.map { "the newest complete restore point is \(Waiting.text($0)) old" }
            text += "  \(byteCountText(size)) in the bucket; \(point ?? "there is no complete restore point yet")\n"
        }
        for setting in found.settings { text += "  \(setting.name)=\(setting.shownValue)\n" }
        return text + partitionTable(found).fitted
    }

    private func partitionTable(_ found: TopicDescription) -> TextTable {
        let isTiered = found.summary?.partitions.values.contains { $0.localStart != nil } ?? false
        let titles = ["partition", "leader", "epoch", "replicas", "in sync", "offsets", "size", "start", "end"]
        var table = TextTable(titles + (isTiered ? ["local start", "remote size"] : []), indentation: 2)
        for partition in found.topic.partitions {
            let extent = found.summary?.partitions[partition.index]
            var row = [
                "\(partition.index)", partition.leader.map { "\($0)" } ?? "none", "\(partition.leaderEpoch)",
                list(partition.replicas), list(partition.inSyncReplicas), Cell.count(extent?.records),
                Cell.size(extent?.size), Cell.offset(extent?.start), Cell.offset(extent?.end),
            ]
            if isTiered { row += [Cell.offset(extent?.localStart), Cell.size(extent?.remoteSize)] }
            table.append(row)
        }
        return table
    }

    /// What the topic's partitions without a leader wait for, and the way out.
    private func advice(on topic: String, _ awaited: [TopicPartition: [Int32]], _ session: ClusterSession) -> String {
        let offline = awaited.sorted { $0.key < $1.key }
        guard !offline.isEmpty else { return "" }
        var lines = offline.map { OfflinePartitions.state($0.key, awaited: $0.value) }
        lines.append("If no broker with all records comes back, another replica can lead. This may lose records:")
        lines += OfflinePartitions.wayOut(topic: topic, hint: session.hint).map { "  \($0)" }
        return lines.map { "  \($0)\n" }.joined()
    }

    private func list(_ ids: [Int32]) -> String { ids.map { "\($0)" }.joined(separator: ",") }
}
