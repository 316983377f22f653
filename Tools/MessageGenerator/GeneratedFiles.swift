/// The files that the generator writes for a set of schemas.
enum GeneratedFiles {
    /// Returns the content of each file, by its path in the package.
    ///
    /// - Parameter sources: name without extension and text of each schema.
    static func make(from sources: [(name: String, text: String)]) throws(SchemaError) -> [String: String] {
        var schemas: [Schema] = []
        for source in sources { schemas.append(try SchemaParser.parse(source.text, name: source.name)) }
        var files: [String: String] = [
            "Sources/Wire/KafkaProtocol/Generated/ApiKey.swift": ApiTableCode.file(schemas),
            "Tests/Support/MessageCodecs/Generated/AllMessages.swift": MessageListCode.file(schemas),
        ]
        for schema in schemas where schema.code == .generated {
            files["Sources/Wire/\(schema.module)/Generated/\(schema.name).swift"] = MessageCode.file(schema)
        }
        return files
    }
}
