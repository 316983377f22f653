import MartletDeclarations
import MartletRegistryProtocol
import MartletYAML

extension Declarations {
    mutating func readSchemas(_ nodes: [YAMLNode]) throws(YAMLError) {
        for node in nodes { schemas.append(try SchemaDeclaration(node)) }
        var unavailable = Set(schemas.map(\.subject))
        for schema in schemas where schema.presence == .present {
            if let reference = schema.references.first(where: { unavailable.contains($0.subject) }) {
                let reason = "this schema refers to \(reference.subject), which must be present and come before it"
                throw YAMLError(line: schema.line, reason)
            }
            unavailable.remove(schema.subject)
        }
    }
}

extension SchemaDeclaration {
    private static let latestVersion: Int32 = -1

    fileprivate init(_ node: YAMLNode) throws(YAMLError) {
        let keys = ["subject", "file", "type", "references", "compatibility", "state"]
        let fields = try Fields(node, of: "a schema", keys: keys)
        self.init(line: fields.line, subject: try fields.requiredName("subject"))
        guard try fields.presence() == .present else { return }
        let type = try fields.choice("type", among: ["avro": SchemaType.avro, "protobuf": .protobuf, "json": .json])
        file = File(path: try fields.requiredName("file"), type: type)
        for entry in try fields.mapping("references") {
            let target = try fields.name(in: entry.value, key: "the subject of a reference")
            references.append(SchemaReference(name: entry.key, subject: target, version: Self.latestVersion))
        }
        if let text = try fields.name("compatibility") {
            guard let level = CompatibilityLevel(rawValue: text.uppercased()) else {
                let levels = CompatibilityLevel.allCases.map(\.rawValue).joined(separator: ", ")
                throw fields.error(at: "compatibility", "compatibility must be one of \(levels)")
            }
            compatibility = level
        }
    }
}
