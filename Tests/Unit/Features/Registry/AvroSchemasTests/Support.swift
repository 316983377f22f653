import Foundation
import MartletAvroSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

/// The rows of a file that Tables/make.py has written.
func table(_ name: String) throws -> [JSON] {
    let url = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Tables/\(name).jsonl")
    let rows = try [UInt8](Data(contentsOf: url)).split(separator: 10).map { try JSON(Array($0)) }
    try #require(rows.count > 100)
    return rows
}

/// Tests write JSON with single quotes.
func quoted(_ text: String) -> String { text.replacingOccurrences(of: "'", with: "\"") }

func json(_ text: String) throws -> JSON { try JSON(Array(quoted(text).utf8)) }

func schema(_ text: String) throws(SchemaError) -> AvroSchema { try AvroSchema(quoted(text), dependencies: []) }

/// A record with the fields f0, f1 and so on. Further attributes of a field may follow its type.
func record(_ name: String, _ types: String...) -> String {
    let fields = types.enumerated().map { "{'name':'f\($0)','type':\($1)}" }
    return "{'type':'record','name':'\(name)','fields':[\(fields.joined(separator: ","))]}"
}

func array(_ items: String) -> String { "{'type':'array','items':\(items)}" }

func union(_ branches: [String]) -> String { "[\(branches.joined(separator: ","))]" }

extension JSON {
    var payload: [UInt8] { (self["payload"]?.elements ?? []).compactMap(\.integerValue).map(UInt8.init) }

    func schema(_ member: String) throws -> AvroSchema {
        try AvroSchema(#require(self[member]).description, dependencies: [])
    }
}

extension AvroSchema {
    func validate(_ bytes: [UInt8]) throws { try bytes.withUnsafeBytes { try validate($0, messageIndexes: []) } }
    func decode(_ bytes: [UInt8]) throws -> JSON { try bytes.withUnsafeBytes { try decode($0, messageIndexes: []) } }
    func encode(_ value: JSON) throws -> [UInt8] { try encode(value, messageIndexes: []) }
}
