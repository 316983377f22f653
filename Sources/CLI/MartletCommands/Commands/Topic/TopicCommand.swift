import MartletArgumentParsing

struct TopicCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "topic", abstract: "Create, list, describe, analyze, alter, trim and delete topics",
            examples: [
                Example("create a topic with three partitions", "martlet topic create orders --partitions 3"),
                Example("list all topics", "martlet topic list"),
                Example("show partitions and their leaders", "martlet topic describe orders"),
                Example("add partitions", "martlet topic alter orders --partitions 12"),
            ],
            subcommands: [
                TopicCreateCommand.self, TopicListCommand.self, TopicDescribeCommand.self, TopicAnalyzeCommand.self,
                TopicAlterCommand.self, TopicTrimCommand.self, TopicDeleteCommand.self,
            ], seeAlso: ["martlet produce", "martlet consume"])
    }
}
