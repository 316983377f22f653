import MartletArgumentParsing

struct LogCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "log", abstract: "Show and check the log files of partitions",
            discussion: """
                These commands read files and need no broker. They change nothing, and can be used while a broker runs \
                on the same directory.
                """,
            examples: [
                Example("check all partitions of a broker", "martlet log verify ./data"),
                Example("show the batches of a partition", "martlet log dump ./data/orders-0"),
            ],
            subcommands: [LogDumpCommand.self, LogVerifyCommand.self], seeAlso: ["martlet consume"])
    }
}
