import MartletArgumentParsing

struct TxnCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "txn", abstract: "List, describe and abort transactions, and find hanging ones",
            discussion: """
                Consumers with read_committed wait at a partition's last stable offset: the first record of its oldest \
                open transaction. These commands show whose transaction that is and since when it is open. Martlet \
                also names the client; Apache Kafka does not.
                """,
            examples: [
                Example("open transactions, the oldest first", "martlet txn list"),
                Example("see what the consumers of a topic wait for", "martlet txn describe --topic orders"),
                Example("abort a transaction, and fence its producer", "martlet txn abort billing-1"),
                Example("find transactions that will never end", "martlet txn find-hanging"),
            ],
            subcommands: [
                TxnListCommand.self, TxnDescribeCommand.self, TxnAbortCommand.self, TxnFindHangingCommand.self,
            ],
            seeAlso: ["martlet produce", "martlet consume"])
    }
}
