import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletRegistryProtocol
import MartletSchemaClient
import MartletSchemaCore
import MartletSchemaRegistry
import MartletTextFormats

struct SchemaRegisterCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "register", abstract: "Add a schema to a subject, as its next version",
            discussion: "A schema that the subject has already keeps its version and its id.",
            examples: [
                Example("the values of the topic views", "martlet schema register views-value view.avsc"),
                Example(
                    "a file that imports another one, which is registered already",
                    "martlet schema register orders-value order.proto --reference money.proto=money"),
            ], seeAlso: ["martlet schema check", "martlet schema compatibility", "martlet produce"])
    }

    @Argument(valueName: "SUBJECT", help: "The subject: TOPIC-value for the values of a topic, TOPIC-key for its keys.")
    var subject: String
    @Argument(valueName: "FILE", kind: .file, help: "The schema; - for standard input.")
    var path: String
    @OptionGroup var file: SchemaFileOptions
    @Flag(help: "Store the schema in a form in which orders without meaning do not count.")
    var normalize = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let schema = try file.read(path)
        let client = try registry.client(connection)
        let warnings = client.warnings(about: schema, in: subject)
        switch try client.register(schema, in: subject, normalize: normalize) {
        case .alreadyRegistered(let known):
            throw Terminal.current().show(
                output.choose("the schema is \(known.title) already\n", result: "unchanged", of: known.json))
        case .registered(let added):
            for warning in warnings { Terminal.current().warn(warning) }
            throw Terminal.current().show(
                output.choose("registered \(added?.title ?? subject)\n", result: "registered", of: added?.json))
        }
    }
}

struct SchemaCheckCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "check", abstract: "Tell whether a schema could be registered, without doing so",
            discussion: """
                Ends with status 1 and the reasons if the schema is invalid, or breaks the subject's compatibility: \
                run it in the build of each producer, so that a change that would break a reader fails there. \
                A subject that does not exist fails too, because a misspelled one would let every change pass.
                Martlet's registry refuses another scale of a decimal, or another unit of time. A change that the registry \
                accepts, and that can make readers misread records, gets a warning and status 0.
                """,
            examples: [Example("in a build", "martlet schema check views-value view.avsc")],
            seeAlso: ["martlet schema diff", "martlet schema register"])
    }

    @Argument(valueName: "SUBJECT", help: "The subject.")
    var subject: String
    @Argument(valueName: "FILE", kind: .file, help: "The schema; - for standard input.")
    var path: String
    @OptionGroup var file: SchemaFileOptions
    @Flag(help: "Do not fail if the subject does not exist.")
    var allowNew = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        func place(_ level: String) -> String { "\(subject), whose compatibility is \(level)" }
        let schema = try file.read(path)
        let client = try registry.client(connection)
        switch try client.check(schema, in: subject, allowsNewSubject: allowNew) {
        case .alreadyRegistered(let known):
            throw Terminal.current().show(
                output.choose("the schema is \(known.title) already\n", result: "unchanged", of: known.json))
        case .unknownSubject(let failure):
            throw SchemaFailure("\(failure)\nFor the first schema of a subject add --allow-new.")
        case .compatible(let level):
            let warnings = client.warnings(about: schema, in: subject)
            for warning in warnings { Terminal.current().warn(warning) }
            throw Terminal.current().show(
                output.choose(
                    "the schema can be registered for \(place(level))\n", result: "compatible",
                    ["compatibility": .string(level), "warnings": warnings.isEmpty ? nil : .strings(warnings)]))
        case .incompatible(let level, let reasons):
            try Terminal.current().write(
                output.choose(
                    "", result: "incompatible", ["compatibility": .string(level), "reasons": .strings(reasons)]))
            throw SchemaFailure(lines: ["the schema cannot be registered for \(place(level)):"] + reasons)
        }
    }
}

extension RegistryClient {
    /// How a schema can mislead readers of the subject's latest version.
    ///
    /// Another registry may take a schema that cannot be parsed here. Its verdict stands, so a failure is only a warning.
    fileprivate func warnings(about schema: JSON, in subject: String) -> [String] {
        do {
            guard let latest = try latestSchema(of: subject) else { return [] }
            let proposed = try SchemaContent(schema)
            let old = try parse(latest.content, of: latest.subject, by: latest.content.type.parse)
            let new = try parse(proposed, of: subject, by: proposed.type.parse)
            return SchemaDiff.warnings(from: old, to: new)
        } catch {
            return ["the schema was not checked for changes of meaning: \(error)"]
        }
    }
}

struct SchemaCompatibilityCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "compatibility", abstract: "Show or set which changes of schemas are allowed",
            discussion: """
                BACKWARD, the default: readers with the new schema can read the records of the latest version, so \
                upgrade consumers first. FORWARD: readers with the latest version can read new records, so upgrade \
                producers first. FULL: both, in any order. With _TRANSITIVE the same holds for all earlier versions. \
                NONE: anything goes.
                """,
            examples: [
                Example("the default of all subjects", "martlet schema compatibility"),
                Example("protect old and new readers", "martlet schema compatibility views-value --set FULL"),
                Example("follow the default again", "martlet schema compatibility views-value --reset"),
            ], seeAlso: ["martlet schema check"])
    }

    @Argument(valueName: "SUBJECT", help: "The subject; without one, the default of all.")
    var subject: String?
    @Option(valueName: "LEVEL", help: "The level from now on.")
    var set: CompatibilityLevel?
    @Flag(help: "Remove the level that was set, so that the default applies again.")
    var reset = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func validate() throws {
        guard set == nil || !reset else { throw ValidationError("give either --set or --reset") }
    }

    func run() throws {
        let client = try registry.client(connection)
        if let set { try client.apply(.setCompatibility(set, of: subject)) }
        if reset, let change = try client.compatibilityReset(of: subject) { try client.apply(change) }
        if let subject, (try? client.versions(of: subject)) == nil {
            Terminal.current().writeError("\(subject) has no schema yet; 'martlet schema list' shows the subjects.\n")
        }
        let level = try client.compatibility(of: subject)
        let object = JSON(members: ["subject": .nullable(subject), "compatibility": .string(level)])
        throw Terminal.current().show(output.choose(level + "\n", object: object))
    }
}

extension CompatibilityLevel: ExpressibleByArgument {
    /// - Throws: `InvalidArgument` if the text names no compatibility level.
    public init(argument: String) throws(InvalidArgument) {
        guard let level = CompatibilityLevel(rawValue: argument.uppercased()) else {
            throw InvalidArgument("must be one of \(Self.allCases.map(\.rawValue).joined(separator: ", "))")
        }
        self = level
    }
}

struct SchemaDeleteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete a subject, or one of its versions",
            discussion: """
                A deleted schema keeps its id, so that the records that were written with it stay readable. After \
                --permanent they are not, unless another subject has the same schema.
                """,
            examples: [
                Example("one version", "martlet schema delete views-value@2"),
                Example("all versions, for good", "martlet schema delete views-value --permanent"),
            ], seeAlso: ["martlet schema list"])
    }

    @Argument(valueName: "SUBJECT[@VERSION]", help: "The subject, and a version if not all are meant.")
    var target: VersionArgument
    @Flag(help: "Also forget the schema's text. This cannot be undone.")
    var permanent = false
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var registry: RegistryOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        if permanent {
            let place = registry.registry ?? connection.bootstrap.argumentText
            try confirmation.confirmDeletion(of: "\(target.argumentText) permanently", at: place)
        }
        let client = try registry.client(connection)
        guard try client.delete(target.subject, version: target.number, permanently: permanent) else {
            throw SchemaFailure("\(target.argumentText) is deleted already; --permanent forgets it")
        }
        throw Terminal.current().show(
            output.choose(
                "deleted \(target.argumentText)\(permanent ? " permanently" : "")\n", result: "deleted",
                [
                    "subject": .string(target.subject), "version": .nullable(target.number),
                    "permanent": .bool(permanent),
                ]))
    }
}
