import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletRegistryProtocol
import MartletSchemaClient
import MartletSchemaCore
import MartletSchemaRegistry
import MartletTextFormats

struct SchemaListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List the subjects, or the versions of one",
            examples: [
                Example("each subject with its latest version", "martlet schema list"),
                Example("all versions of one subject", "martlet schema list views-value"),
            ], seeAlso: ["martlet schema describe"])
    }

    @Argument(valueName: "SUBJECT", help: "The subject whose versions are listed.")
    var subject: String?
    @Flag(help: "Also list what was deleted, but not permanently.")
    var deleted = false
    @Flag(help: "Write one JSON object per line, with the schema.")
    var json = false
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let schemas = try registry.client(connection).schemas(of: subject, includingDeleted: deleted)
        let terminal = Terminal.current()
        if json { throw terminal.show(schemas.map { "\($0.json)\n" }.joined()) }
        guard !schemas.isEmpty else {
            return terminal.writeError("There are no schemas; 'martlet schema register SUBJECT FILE' adds one.\n")
        }
        var table = TextTable(["subject", "version", "id", "type", ""])
        for schema in schemas {
            let remark = schema.json["deleted"] == .bool(true) ? "deleted" : ""
            table.append([schema.subject, "\(schema.version)", "\(schema.id)", schema.content.type.rawValue, remark])
        }
        throw terminal.show(table.fitted)
    }
}

struct SchemaDescribeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "describe", abstract: "Print a schema",
            examples: [
                Example("the latest version", "martlet schema describe views-value"),
                Example("the first version, into a file", "martlet schema describe views-value@1 > view.avsc"),
                Example("the schema that a record names", "martlet schema describe --id 7"),
            ], seeAlso: ["martlet schema list", "martlet schema diff"])
    }

    @Argument(valueName: "SUBJECT[@VERSION]", help: "The subject, and a version other than the latest.")
    var subject: VersionArgument?
    @Option(valueName: "N", help: "The id of the schema, instead of a subject.")
    var id: Int32?
    @Flag(help: "Write the registry's whole response: id, references, metadata, rules.")
    var json = false
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        guard (subject == nil) != (id == nil) else { throw ValidationError("name either a subject or an --id") }
    }

    func run() throws {
        let client = try registry.client(connection)
        let response =
            try subject.map { try client.schema($0.subject, $0.version).json } ?? client.content(.id(id ?? 0))
        throw Terminal.current().show(json ? "\(response)\n" : laidOut(schema: try SchemaContent(response).text))
    }
}

struct SchemaDiffCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "diff", abstract: "Show how two schemas differ, and who can read whom",
            discussion: "Both schemas are laid out in the same way first, so that only real changes show.",
            examples: [
                Example("the latest version and the one before it", "martlet schema diff views-value"),
                Example("two versions", "martlet schema diff views-value 1 3"),
                Example("the latest version and a file", "martlet schema diff views-value view.avsc"),
            ], seeAlso: ["martlet schema check"])
    }

    @Argument(valueName: "SUBJECT", help: "The subject.")
    var subject: String
    @Argument(
        isRequired: false, valueName: "VERSION|FILE",
        help: "The old and the new schema. One alone is compared with the latest.")
    var sides: [String]
    @OptionGroup var file: SchemaFileOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        guard sides.count <= 2 else { throw ValidationError("at most two versions or files can be compared") }
    }

    func run() throws {
        let client = try registry.client(connection)
        let sides = try bothSides(client)
        let old = try load(sides[0], client)
        let new = try load(sides[1], client)
        let terminal = Terminal.current()
        let diff = SchemaDiff(from: old.schema, to: new.schema)
        throw terminal.show(
            output.choose("--- \(old.title)\n+++ \(new.title)\n" + diff.text(terminal.outputStyle), object: diff.json))
    }

    private func bothSides(_ client: RegistryClient) throws -> [String] {
        if sides.count == 2 { return sides }
        if let only = sides.first { return Int32(only) == nil ? ["latest", only] : [only, "latest"] }
        let versions = try client.versions(of: subject)
        guard versions.count > 1 else {
            throw SchemaFailure("\(subject) has only one version; name a file to compare it with")
        }
        return versions.suffix(2)
    }

    private func load(_ side: String, _ client: RegistryClient) throws -> (title: String, schema: any ParsedSchema) {
        guard side == "latest" || Int32(side) != nil else {
            let content = try SchemaContent(file.read(side))
            return (side, try client.parse(content, of: subject, by: content.type.parse))
        }
        let registered = try client.schema(subject, side)
        return (registered.title, try client.parse(registered.content, of: subject, by: registered.content.type.parse))
    }
}
