import Foundation
import MartletJSONSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

/// The lines of a file in `Tables`. Their expectations are written by hand, not recorded from a program.
func table(_ name: String) throws -> [JSON] {
    let file = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "Tables/\(name).jsonl")
    return try Data(contentsOf: file).split(separator: 10).map { try JSON(Array($0)) }
}

func schema(_ text: String, _ dependencies: KeyValuePairs<String, String> = [:]) throws -> JSONSchema {
    try JSONSchema(text, dependencies: dependencies.map(SchemaDependency.init))
}

func schema(_ value: JSON?) throws -> JSONSchema { try schema(#require(value).description) }

func list(_ numbers: some Sequence<Int>, _ item: (Int) -> String) -> String { numbers.map(item).joined(separator: ",") }

/// A schema with `length` definitions, each made by `link` from a reference to the next one, and then `last`.
func chain(_ length: Int, last: String, link: (String) -> String) throws -> JSONSchema {
    let links = list(0..<length) { link(##"{"$ref":"#/chain/\##($0 + 1)"}"##) }
    return try schema(##"{"$ref":"#/chain/0","chain":[\##(links),\##(last)]}"##)
}

extension JSON {
    func elements(of name: String) throws -> [JSON] { try #require(self[name]?.elements) }
}

extension JSONSchema {
    /// Why a payload is refused; nil if it is valid.
    func refusal(of payload: [UInt8]) -> String? {
        payload.withUnsafeBytes {
            do { try validate($0, messageIndexes: []) } catch { return "\(error)" }
            return nil
        }
    }

    func refusal(of payload: String) -> String? { refusal(of: Array(payload.utf8)) }

    func rules(brokenBy writer: JSONSchema) -> [String] { incompatibilities(withWriter: writer).map(\.rule) }
}
