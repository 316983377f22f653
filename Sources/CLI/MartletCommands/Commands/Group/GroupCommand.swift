import MartletArgumentParsing

struct GroupCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "group",
            abstract: "List, describe and explain consumer groups, and move or delete their offsets",
            discussion: """
                These commands support all protocols: groups whose members assign the partitions among themselves \
                (classic), and groups whose broker assigns them (consumer, share, streams).
                """,
            examples: [
                Example("list all groups", "martlet group list"),
                Example("show members, offsets and lag", "martlet group describe billing"),
                Example("see why a group rebalanced", "martlet group explain billing"),
                Example(
                    "read a topic again from the beginning",
                    "martlet group reset-offsets billing --topic orders --to-earliest --execute"),
            ],
            subcommands: [
                GroupListCommand.self, GroupDescribeCommand.self, GroupExplainCommand.self,
                GroupResetOffsetsCommand.self, GroupDeadLettersCommand.self,
                GroupRedriveCommand.self, GroupSkipCommand.self, GroupRedeliverCommand.self, GroupDeleteCommand.self,
                GroupDeleteOffsetsCommand.self,
            ], seeAlso: ["martlet consume", "martlet topic describe"])
    }
}
