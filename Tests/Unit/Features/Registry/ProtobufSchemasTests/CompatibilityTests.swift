import Foundation
import MartletProtobufSchemas
import MartletSchemaCore
import MartletTestSupport
import MartletTextFormats
import Testing

struct CompatibilityTests {
    struct Pair: Decodable {
        let syntax: Int
        let old, new: String
        let backward, forward: [String]
        let imports: [String]?
    }

    @Test func aMessageThatMovesGetsAWarning() throws {
        let old = try schema("message Order { message Line {} }")
        func moves(_ text: String) throws -> [Substring] {
            try schema(text).warnings(since: old).map { $0.prefix { $0 != ";" } }
        }
        #expect(try moves("message Order { message Line {} } message Note {}").isEmpty)
        #expect(
            try moves("message Note {} message Order { message Line {} }") == [
                "the message Order moves from the position [0] to [1]"
            ])
        #expect(
            try moves("message Order { message Note {} message Line {} }") == [
                "the message Order.Line moves from the position [0, 0] to [0, 1]"
            ])
    }

    @Test func pairsBreakTheExpectedRules() throws {
        let pairs = try rows(of: "pairs.jsonl", as: Pair.self)
        #expect(pairs.count >= 100)
        for pair in pairs {
            let old = try schema(pair.old, syntax: pair.syntax, imports: ["i.proto": pair.imports?.first ?? ""])
            let new = try schema(pair.new, syntax: pair.syntax, imports: ["i.proto": pair.imports?.last ?? ""])
            #expect(new.incompatibilities(withWriter: old).map { "\($0.rule) \($0.path)" } == pair.backward, "\(pair)")
            #expect(old.incompatibilities(withWriter: new).map { "\($0.rule) \($0.path)" } == pair.forward, "\(pair)")
        }
    }

    @Test func reasonsNameBothSidesAndAreAtMostAHundred() throws {
        func wide(_ type: String) throws -> ProtobufSchema {
            try schema("message M { \((1...150).map { "\(type) f\($0) = \($0);" }.joined()) }")
        }
        let found = try wide("string").incompatibilities(withWriter: wide("int32"))
        #expect(found.count == 100)
        #expect(found.first?.problem == "the writer writes field 1 as int32, but the reader reads it as string")
        #expect(found.first?.adviceForReader.hasPrefix("keep the type int32") == true)
        #expect(found.first?.adviceForWriter.hasPrefix("keep the type string") == true)
    }

    @Test func reservedNumbersCountInOneDirection() throws {
        let reserving = try schema("message M { message N { reserved 9, 2 to 4; } }")
        let using = try schema(
            "message M { bool x = 2; message N { bool a = 1; bool b = 4; bool c = 5; bool d = 9; } }")
        #expect(using.reusesOfNumbers(reservedBy: reserving).map(\.path) == ["M.N.b", "M.N.d"])
        #expect(reserving.reusesOfNumbers(reservedBy: using).isEmpty)
    }

    @Test func workIsBounded() throws {
        let fields = (1...50).map { "bool f\($0) = \($0);" }.joined()
        let files = Dictionary(
            uniqueKeysWithValues: (0..<30).map { ("\($0)", "package p\($0); message I { \(fields) }") })
        func using(_ package: (Int) -> Int) throws -> ProtobufSchema {
            let uses = (0..<900).map { "p\(package($0)).I f\($0) = \($0 + 1);" }.joined()
            return try schema(files.keys.map { "import '\($0)';" }.joined() + "message M { \(uses) }", imports: files)
        }
        let (rows, columns) = (try using { $0 / 30 }, try using { $0 % 30 })
        #expect(rows.incompatibilities(withWriter: rows).isEmpty)
        #expect(rows.incompatibilities(withWriter: columns).map(\.rule) == ["TOO_COMPLEX"])
    }
}

/// The examples of Confluent's provider. Their licence does not allow a copy here.
struct ReferenceTests {
    /// The examples also list the changes that break nothing.
    static let harmless: Set = [
        "MESSAGE_ADDED", "MESSAGE_MOVED", "ENUM_ADDED", "ENUM_REMOVED", "ENUM_CONST_CHANGED", "FIELD_ADDED",
        "FIELD_REMOVED", "FIELD_NAME_CHANGED", "FIELD_STRING_OR_BYTES_LABEL_CHANGED", "ONEOF_ADDED", "ONEOF_REMOVED",
        "ONEOF_FIELD_ADDED", "ONEOF_FIELD_MOVED_TO_TOP_LEVEL",
    ]

    private let folder: String

    init() throws { folder = try ExternalPath.confluentSource.path() + "/protobuf-provider/src/test/resources/" }

    @Test(.needs(.confluentSource)) func examplesAgree() throws {
        let names = try FileManager.default.contentsOfDirectory(atPath: folder)
        let examples = try names.filter { $0.hasPrefix("diff-schema-examples") }.flatMap {
            try #require(JSON(Array(String(contentsOfFile: folder + $0, encoding: .utf8).utf8)).elements)
        }
        #expect(!examples.isEmpty)
        for example in examples {
            let found = try side("update", of: example).incompatibilities(withWriter: side("original", of: example))
            #expect(found.isEmpty == example["compatible"]?.boolValue, "\(example)")
            let changes = try #require(example["changes"]?.elements).compactMap(\.stringValue)
            var rules = changes.map { String($0.prefix { $0 != " " }) }.filter { !Self.harmless.contains($0) }
            // Confluent reports a break in an imported message again for the field that leads there.
            if example["update_dependencies"] != nil, rules.count > 1, rules.last == "FIELD_NAMED_TYPE_CHANGED" {
                rules.removeLast()
            }
            #expect(found.map(\.rule).sorted() == rules.sorted(), "\(example)")
        }
        print("Compared \(examples.count) examples of Confluent's Protobuf provider.")
    }

    private func side(_ side: String, of example: JSON) throws -> ProtobufSchema {
        var text = try #require(example["\(side)_schema"]?.stringValue)
        if text.hasSuffix(".proto") { text = try String(contentsOfFile: folder + text, encoding: .utf8) }
        let dependencies = example["\(side)_dependencies"]?.elements?.compactMap { file -> SchemaDependency? in
            guard let name = file["name"]?.stringValue, let text = file["dependency"]?.stringValue else { return nil }
            return SchemaDependency(name: name, text: text)
        }
        return try ProtobufSchema(text, dependencies: dependencies ?? [])
    }
}
