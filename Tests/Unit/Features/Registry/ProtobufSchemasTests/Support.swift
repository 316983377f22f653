import Foundation
import MartletProtobufSchemas
import MartletSchemaCore
import MartletTextFormats

func schema(_ body: String, syntax: Int = 3, imports: [String: String] = [:]) throws(SchemaError) -> ProtobufSchema {
    let head = "syntax = \"proto\(syntax)\";\n"
    return try ProtobufSchema(head + body, dependencies: imports.map { .init(name: $0.key, text: head + $0.value) })
}

/// The text of a file in the folder `Tables`.
func table(_ name: String) throws -> String {
    let folder = URL(filePath: #filePath).deletingLastPathComponent()
    return try String(contentsOf: folder.appending(path: "Tables/\(name)"), encoding: .utf8)
}

func rows<Row: Decodable>(of name: String, as _: Row.Type) throws -> [Row] {
    try table(name).split(separator: "\n").map { try JSONDecoder().decode(Row.self, from: Data($0.utf8)) }
}

/// The bytes of text such as `08 96 01`.
func bytes(_ hexadecimal: String) -> [UInt8] { hexadecimal.split(separator: " ").compactMap { UInt8($0, radix: 16) } }

extension ProtobufSchema {
    /// Nil for a valid payload.
    func problem(with payload: [UInt8], at indexes: [Int] = [0]) -> String? {
        do { try payload.withUnsafeBytes { try validate($0, messageIndexes: indexes) } } catch { return "\(error)" }
        return nil
    }

    func decode(_ payload: [UInt8]) throws -> JSON {
        try payload.withUnsafeBytes { try decode($0, messageIndexes: []) }
    }

    func encode(_ json: String) throws -> [UInt8] { try encode(JSON(Array(json.utf8)), messageIndexes: []) }
}
