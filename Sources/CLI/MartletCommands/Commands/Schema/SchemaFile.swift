import MartletArgumentParsing
import MartletPlainText
import MartletRegistryProtocol
import MartletSchemaClient
import MartletSchemaRegistry
import MartletTextFormats

/// A subject, or one version of it: `SUBJECT` or `SUBJECT@VERSION`.
struct VersionArgument: ExpressibleByArgument {
    let subject: String
    /// nil if none is named.
    private(set) var number: Int32?
    let argumentText: String

    init(argument: String) throws(InvalidArgument) {
        argumentText = argument
        if let at = argument.lastIndex(of: "@"), let number = Int32(argument[at...].dropFirst()) {
            guard number > 0 else { throw InvalidArgument("has a version below 1") }
            subject = String(argument[..<at])
            self.number = number
        } else {
            subject = argument
        }
        guard !subject.isEmpty else { throw InvalidArgument("names no subject") }
    }

    /// The version for a path of the API.
    var version: String { number.map(String.init) ?? "latest" }
}

/// `NAME=SUBJECT[@VERSION]`.
struct ReferenceArgument: ExpressibleByArgument {
    let reference: SchemaReference
    let argumentText: String

    init(argument: String) throws(InvalidArgument) {
        guard let equals = argument.firstIndex(of: "=") else { throw InvalidArgument("must be NAME=SUBJECT[@VERSION]") }
        let target = try VersionArgument(argument: String(argument[equals...].dropFirst()))
        reference = SchemaReference(
            name: String(argument[..<equals]), subject: target.subject, version: target.number ?? -1)
        argumentText = argument
    }
}

/// The options that say how a file with a schema is read.
struct SchemaFileOptions: ParsableArguments {
    enum Language: String, CaseIterable, ExpressibleByArgument {
        case avro, protobuf, json

        var fileExtension: String { self == .avro ? ".avsc" : self == .protobuf ? ".proto" : ".json" }
    }

    @Option(name: .long(short: "t"), help: "The kind of schema. (default: by the file's ending: .avsc, .proto, .json)")
    var type: Language?
    @Option(
        name: .customLong("reference", short: "r"), valueName: "NAME=SUBJECT[@VERSION]",
        help: "Where a type, an import or a $ref of the schema is registered.")
    var references: [ReferenceArgument]

    /// The file as the body of a request.
    ///
    /// - Parameter path: `-` for standard input.
    func read(_ path: String) throws -> JSON {
        let text = try readText(path == "-" ? "/dev/stdin" : path)
        guard let type = type ?? Language.allCases.first(where: { path.hasSuffix($0.fileExtension) }) else {
            throw SchemaFailure(
                "the name '\(path)' does not show the kind of schema: add --type avro, protobuf or json")
        }
        return JSON(members: [
            "schemaType": .string(type.rawValue.uppercased()), "schema": .string(text),
            "references": .array(references.map(\.reference.json)),
        ])
    }
}
