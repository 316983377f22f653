import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText

struct TopicListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List topics with their sizes",
            discussion: """
                A terminal shows a table; a pipe or a file gets only the names, unless --long is given. The size is that \
                of one replica on its disk. After compaction and with transactions, a topic has fewer records than \
                offsets. The status is 1 if a broker does not respond, or a topic's records cannot be counted.
                """,
            examples: [
                Example("all topics", "martlet topic list"),
                Example("some rows of the table", "martlet topic list --long | grep orders"),
                Example("with rates, as JSON", "martlet topic list --json"),
            ], seeAlso: ["martlet topic describe", "martlet top"])
    }

    @Flag(help: "Also list internal topics.")
    var `internal` = false
    @Flag(name: .long(short: "l"), help: "Write the table also to a pipe or a file.")
    var long = false
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            guard json || long || session.terminal.isOutputInteractive else { return try listNames(session) }
            let all = try session.call { session.admin.topics.list(completion: $0) }
            let topics = all.items.filter { self.internal || !$0.isInternal }
            session.write(json ? topics.jsonLines : table(topics))
            try session.failIfIncomplete(because: all.problems.map(\.description) + topics.unknownFigures)
        }
    }

    private func listNames(_ session: ClusterSession) throws {
        let cluster = try session.call { session.client.describeCluster(completion: $0) }
        let names = cluster.topics.values.filter { self.internal || !$0.isInternal }.map(\.name)
        session.write(names.sorted().map { "\($0)\n" }.joined())
    }

    private func table(_ topics: [TopicSummary]) -> String {
        let sizes = SizeColumns(topics)
        var table = TextTable(["topic", "offsets"] + sizes.titles + ["partitions", "replicas", ""])
        for topic in topics {
            let replicas = ["\(topic.partitionCount)", "\(topic.replicationFactor)", topic.trouble]
            table.append([topic.name, Cell.count(topic.records)] + sizes.cells(of: topic) + replicas)
        }
        return table.isEmpty ? "" : table.fitted
    }
}

extension TopicSummary {
    /// Empty if all replicas are in sync.
    var trouble: String {
        offline > 0 ? "\(offline) offline" : underReplicated > 0 ? "\(underReplicated) not in sync" : ""
    }
}

extension [TopicSummary] {
    /// A sentence about the topics whose records and sizes are not known, if there are any.
    var unknownFigures: [String] {
        let names = filter { $0.records == nil }.map(\.name)
        return names.isEmpty ? [] : [unknownFiguresText(of: names)]
    }
}

func unknownFiguresText(of topics: [String]) -> String {
    "the records of \(named(topics)) are not counted: a partition has no leader that responds"
}

/// The sizes in a table of topics. The bucket has a column only if one of them is backed up.
struct SizeColumns {
    private let hasBucket: Bool

    init(_ topics: [TopicSummary]) { hasBucket = topics.contains { $0.remoteSize != nil } }

    var titles: [String] { hasBucket ? ["size", "in bucket"] : ["size"] }

    func cells(of topic: TopicSummary) -> [String] {
        hasBucket ? [Cell.size(topic.size), Cell.size(topic.remoteSize)] : [Cell.size(topic.size)]
    }
}
