import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletSchemaClient
import MartletSchemaCore
import MartletTextFormats
import MartletTopicRecords

struct SchemaSampleCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "sample", abstract: "Print a value that fits a schema",
            discussion: """
                The value is one line of JSON, as 'martlet produce --schema' takes it. If no valid value is found, as \
                for most patterns of JSON Schema, the command prints a draft, says what is wrong with it, and ends \
                with status 1.
                """,
            examples: [
                Example("a value of the latest version", "martlet schema sample views-value"),
                Example(
                    "write it to a topic",
                    "martlet schema sample views-value | martlet produce views --schema views-value"),
            ], seeAlso: ["martlet schema describe", "martlet produce"])
    }

    @Argument(valueName: "SUBJECT[@VERSION]", help: "The subject, and a version other than the latest.")
    var target: VersionArgument
    @Option(valueName: "NAME", help: "The Protobuf message. (default: the file's first)")
    var message: String?
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let client = try registry.client(connection)
        let encoder = try SchemaEncoder(subject: target.subject, version: target.version, message: message, client)
        let sample = encoder.sample()
        if let value = sample.value {
            let object = JSON(members: ["value": value, "valid": .bool(sample.problem == nil)])
            try Terminal.current().write(output.choose("\(value)\n", object: object))
        }
        if let problem = sample.problem {
            throw SchemaFailure("no valid sample of \(target.argumentText) can be made: \(problem.onOneLine)")
        }
    }
}
