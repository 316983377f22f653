import Admin
import ArgumentParsing
import CommandSession

struct TopicListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List topics",
            examples: [
                Example("names, one per line", "martlet topic list"),
                Example("with the number of partitions, as JSON", "martlet topic list --json"),
            ], seeAlso: ["martlet topic describe"])
    }

    @Flag(help: "Also list internal topics.")
    var `internal` = false
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            session.call({ session.admin.topics.list(completion: $0) }) { all in
                let topics = all.items.filter { self.internal || !$0.isInternal }
                session.write(json ? topics.jsonLines : topics.map { "\($0.name)\n" }.joined())
                session.finish()
            }
        }
    }
}
