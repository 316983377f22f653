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
                of one replica. Records are counted by offsets: after compaction and with transactions there are fewer.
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
            guard json || long || session.terminal.isOutputInteractive else { return listNames(session) }
            session.call({ session.admin.topics.list(completion: $0) }) { all in
                let topics = all.items.filter { self.internal || !$0.isInternal }
                session.write(json ? topics.jsonLines : table(topics))
                session.warn(all.problems)
                session.finish()
            }
        }
    }

    private func listNames(_ session: ClusterSession) {
        session.call({ session.client.describeCluster(completion: $0) }) { cluster in
            let names = cluster.topics.values.filter { self.internal || !$0.isInternal }.map(\.name)
            session.write(names.sorted().map { "\($0.printable)\n" }.joined())
            session.finish()
        }
    }

    private func table(_ topics: [TopicSummary]) -> String {
        var table = TextTable(["topic", "records", "size", "partitions", "replicas", ""])
        for topic in topics {
            table.append([
                topic.name, Cell.count(topic.records), Cell.size(topic.size), "\(topic.partitionCount)",
                "\(topic.replicationFactor)", topic.trouble,
            ])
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
