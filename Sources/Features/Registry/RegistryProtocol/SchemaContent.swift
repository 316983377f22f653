import MartletBytes
import MartletCryptography
public import MartletTextFormats

/// The language of a schema. The raw values are those of `schemaType`.
public enum SchemaType: String, Sendable, CaseIterable {
    case json = "JSON"
    case protobuf = "PROTOBUF"
    case avro = "AVRO"
}

/// How a schema refers to a version of another subject.
public struct SchemaReference: Hashable, Sendable {
    /// What the schema's text calls the other one.
    public let name: String
    /// In the context of the referring subject, unless it names another.
    public let subject: String
    /// -1 in a request stands for the latest version.
    public var version: Int32

    public init(name: String, subject: String, version: Int32) {
        self.name = name
        self.subject = subject
        self.version = version
    }

    public var json: JSON {
        JSON(members: ["name": .string(name), "subject": .string(subject), "version": .integer(version)])
    }

    package func target(from context: Name) -> VersionKey {
        VersionKey(subject: SubjectName(subject, in: context), version: version)
    }
}

/// Everything that a schema id stands for.
public struct SchemaContent: Equatable, Sendable {
    /// The longest text, in bytes.
    package static let maximumLength = 1 << 20

    public package(set) var type: SchemaType
    public package(set) var text: String
    public package(set) var references: [SchemaReference] = []
    package var contract: DataContract

    /// Reads the members that requests, responses and the records of `_schemas` have in common. A missing text is empty.
    ///
    /// - Throws: `RegistryError` if the schema type is unknown, a member has the wrong type, or a reference is
    ///   incomplete.
    public init(_ json: JSON) throws(RegistryError) {
        let name = try json.member("schemaType", \.stringValue) ?? ""
        guard let type = name.isEmpty ? .avro : SchemaType(rawValue: name) else {
            throw RegistryError(.invalidSchema, "Invalid schema type \(name.prefix(80)): use AVRO, PROTOBUF or JSON")
        }
        self.type = type
        text = try json.member("schema", \.stringValue) ?? ""
        contract = try DataContract(json)
        for reference in try json.member("references", \.elements) ?? [] {
            references.append(
                SchemaReference(
                    name: try reference.required("name", \.stringValue),
                    subject: try reference.required("subject", \.stringValue),
                    version: try reference.required("version", \.int32Value)))
        }
    }

    /// The members that `init` reads. Older clients take only Avro, and no `schemaType` with it.
    package var json: JSON {
        JSON(members: [
            "schemaType": type == .avro ? nil : .string(type.rawValue),
            "references": references.isEmpty ? nil : .array(references.map(\.json)),
            "metadata": contract.metadata?.json, "ruleSet": contract.ruleSet?.json, "schema": .string(text),
        ])
    }

    /// The same GUID as Confluent's registry computes, so that records with a GUID in their headers can be copied here.
    package var guid: UUID {
        var input = Array(text.utf8)
        for reference in references {
            input += (reference.name + reference.subject).utf8
            withUnsafeBytes(of: reference.version.bigEndian) { input += $0 }
        }
        if contract != DataContract() { input += contract.digestInput.utf8 }
        let digest = MD5.digest(of: input).withUnsafeBytes { $0.loadUnaligned(as: (high: UInt64, low: UInt64).self) }
        return UUID(high: UInt64(bigEndian: digest.high), low: UInt64(bigEndian: digest.low))
    }
}

extension JSON {
    /// An object with the members of both.
    package static func + (left: JSON, right: JSON) -> JSON { .object((left.members ?? []) + (right.members ?? [])) }
}
