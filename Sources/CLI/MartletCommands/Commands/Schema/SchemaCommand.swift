import MartletArgumentParsing

struct SchemaCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "schema", abstract: "Register, check, show and delete schemas",
            discussion: """
                A schema says what the records of a topic mean, in Avro, Protobuf or JSON Schema. The registry keeps \
                the versions of each under a subject: TOPIC-value for the values of a topic, TOPIC-key for its keys. \
                It refuses a new version that would break readers. With --registry these commands work with any \
                registry that has Confluent's REST API.
                """,
            examples: [
                Example("give the values of a topic a schema", "martlet schema register views-value view.avsc"),
                Example("fail if a change would break a reader", "martlet schema check views-value view.avsc"),
                Example("what the latest version changed", "martlet schema diff views-value"),
            ],
            subcommands: [
                SchemaListCommand.self, SchemaDescribeCommand.self, SchemaRegisterCommand.self, SchemaCheckCommand.self,
                SchemaDiffCommand.self, SchemaSampleCommand.self, SchemaCompatibilityCommand.self,
                SchemaDeleteCommand.self,
            ], seeAlso: ["martlet produce", "martlet consume"])
    }
}
