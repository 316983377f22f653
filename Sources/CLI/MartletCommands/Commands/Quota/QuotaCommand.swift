import MartletArgumentParsing

struct QuotaCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "quota", abstract: "Show and change the quotas of clients",
            discussion: """
                A client that exceeds its quota is slowed down, not refused. If several quotas match a client, the \
                most specific one applies: first that of its user and client id together, then that of its user, then \
                that of its client id; a quota for a name comes before a default. Keys: producer_byte_rate and \
                consumer_byte_rate in bytes per second, request_percentage in percent of a thread's time, \
                controller_mutation_rate in partitions created or deleted per second, and for addresses \
                connection_creation_rate in connections per second.
                """,
            examples: [
                Example("show all quotas", "martlet quota get"),
                Example(
                    "limit a client id to a megabyte per second",
                    "martlet quota set --client-id batch producer_byte_rate=1048576"),
                Example(
                    "the same for client ids without a quota of their own",
                    "martlet quota set --default-client-id producer_byte_rate=1048576"),
                Example("remove the limit", "martlet quota unset --client-id batch producer_byte_rate"),
            ],
            subcommands: [QuotaGetCommand.self, QuotaSetCommand.self, QuotaUnsetCommand.self],
            seeAlso: ["martlet config"])
    }
}
