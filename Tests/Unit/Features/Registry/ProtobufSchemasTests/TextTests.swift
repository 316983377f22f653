import Foundation
import MartletProtobufSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

struct TextTests {
    struct Generated: Decodable {
        let name, python, withJSONNames: String
        let indexes: [String: [Int]]
    }

    @Test func sourceAndDescriptorsGiveOneText() throws {
        let files = try rows(of: "descriptors.jsonl", as: Generated.self)
        let sources = try files.map { SchemaDependency(name: $0.name, text: try table($0.name)) }
        let descriptors = files.map { SchemaDependency(name: $0.name, text: $0.python) }
        #expect(files.count == 4)
        for file in files {
            let parsed = try ProtobufSchema(table(file.name), dependencies: sources)
            let served = Base64.encode(parsed.serializedDescriptor)
            for text in [file.python, file.withJSONNames, parsed.canonicalText, served] {
                let other = try ProtobufSchema(text, dependencies: descriptors)
                #expect(other.canonicalText == parsed.canonicalText)
                #expect(other.normalizedText == parsed.normalizedText)
            }
            let normalized = try ProtobufSchema(parsed.normalizedText, dependencies: sources)
            #expect(normalized.normalizedText == parsed.normalizedText)
            #expect(normalized.incompatibilities(withWriter: parsed).isEmpty)
            for (name, indexes) in file.indexes {
                #expect(parsed.messageIndexes(ofMessage: name) == indexes)
                #expect(parsed.recordName(messageIndexes: indexes) == name)
            }
        }
    }

    /// Registries find schemas by their stored text, so a change to these texts would give known schemas new ids.
    @Test(arguments: ["shop", "defaults", "groups"]) func canonicalTextStays(name: String) throws {
        let options = SchemaDependency(name: "options.proto", text: try table("options.proto"))
        let parsed = try ProtobufSchema(table("\(name).proto"), dependencies: [options])
        #expect(parsed.canonicalText == (try table("\(name).canonical")))
    }

    @Test(arguments: [
        ("message M { % }", "bool a = 1;", "bool b = 2;", true),
        ("message M { oneof o { % } }", "bool a = 1;", "bool b = 2;", true),
        ("message M { % }", "oneof o { bool a = 1; }", "oneof p { bool b = 2; }", true),
        ("message M { % }", "reserved 1; reserved 'a';", "reserved 3; reserved 'b';", true),
        ("message M { % }", "map<bool, bool> a = 1;", "message N {}", true),
        ("enum E { Z = 0; % }", "A = -1;", "B = 2;", true),
        ("%", "import 'google/type/date.proto';", "import 'confluent/meta.proto';", true),
        ("%", "option (a) = 1;", "option (b) = 1;", true),
        ("%", "message A {}", "message B {}", false),
    ])
    func normalizingRemovesOrderWithoutMeaning(frame: String, first: String, second: String, isSame: Bool) throws {
        let one = try schema(frame.replacing("%", with: first + second))
        let other = try schema(frame.replacing("%", with: second + first))
        #expect(one.canonicalText != other.canonicalText)
        #expect((one.normalizedText == other.normalizedText) == isSame)
    }

    @Test func mapsInOptionsHaveOneOrder() throws {
        let texts = try ["{key: 'a'}, {key: 'b' value: 'c'}", "{value: 'c' key: 'b'}, {key: 'a' value: ''}"].map {
            try schema("import 'confluent/meta.proto'; option (confluent.file_meta) = {params: [\($0)]};").canonicalText
        }
        #expect(texts[0] == texts[1])
    }

    @Test func undeclaredOptionsAreKeptButUndeclaredTypesRefused() throws {
        let option = #"option (my.own).part = { a: -1, b: "\" - : " };"#
        #expect(try schema(option).canonicalText.contains(option))
        let imports = ["i": option + "message I {}"]
        #expect(try schema("import 'i'; message M { I a = 1; }", imports: imports).encode(#"{"a":{}}"#) == [10, 0])
        #expect(throws: SchemaError.self) { try schema("import 'i'; message M { X a = 1; }", imports: imports) }
        #expect(throws: SchemaError.self) { try schema("import 'i'; message I {}", imports: imports) }
    }

    private static let bounds = """
        import "google/protobuf/descriptor.proto"; enum Word { inf = 0; nan = 1; }
        extend google.protobuf.FieldOptions { double low = 50001; float high = 50002; Word word = 50003; }
        """

    /// protoc 35.1 compiles each of them.
    @Test(arguments: [
        ("message A { string username = 1; string user_name = 2; string UserName = 3; }", "string user_name = 2;"),
        ("message A { oneof o { bool op = 1; bool __op = 2; } optional bool OP_ = 3 [json_name = 'x']; }", "OP_ = 3"),
        ("message A { map<bool, bool> id = 1; map<bool, bool> ID = 2; }", "map<bool, bool> ID = 2;"),
        ("message A { map<bool, bool> id = 1; map<bool, bool> ID = 2; message B {} }", "repeated IDEntry ID = 2;"),
        ("message A { option deprecated_legacy_json_field_conflicts = true; bool aB = 1; bool a_b = 2; }", "a_b = 2;"),
        (bounds + "message A { bool a = 1 [(low) = -inf, (high) = inf]; }", "(low) = -1e999,\n    (high) = 1e999"),
        (bounds + "message A { bool a = 1 [(low) = nan, (high) = -nan]; }", "(low) = nan,\n    (high) = nan"),
        (bounds + "message A { bool a = 1 [(word) = inf]; }", "(word) = inf"),
        (bounds + "message A { bool a = 1 [(low) = -100000000000000000000]; }", "(low) = -1e20"),
        (#"option java_package = "\X41\\X";"#, #""A\\X""#),
        (
            "import 'google/protobuf/compiler/plugin.proto'; message A { google.protobuf.compiler.Version a = 1; }",
            "a = 1"
        ),
    ])
    func whatANewerProtocTakesIsTaken(text: String, part: String) throws {
        let parsed = try schema(text)
        #expect(parsed.canonicalText.contains(part))
        for other in [Base64.encode(parsed.serializedDescriptor), "\u{feff}" + parsed.canonicalText] {
            #expect(try ProtobufSchema(other, dependencies: []).canonicalText == parsed.canonicalText)
        }
    }

    @Test(arguments: [
        (
            "message A { string m = 1 [%]; }", "(confluent.field_meta).tags = ['PII']",
            "(confluent.field_meta).tags = 'PII'"
        ),
        ("message A { string m = 1 [%, deprecated = true]; }", "(a).b = ['x', 'y',]", "(a).b = 'x', (a).b = 'y'"),
        (
            "message A { % }", "option (confluent.message_meta).params = [{key: 'a', value: 'b'}, {key: 'c'}];",
            "option (confluent.message_meta) = {params: [{key: 'a', value: 'b'}, {key: 'c'}]};"
        ),
        ("message A { oneof o { % bool m = 1; } }", "option (a) = [];", ""),
        ("message A { bool m = 1 %; }", "[(a) = []]", ""),
        ("message A { bool m = 1 %; }", "[(a) = [], (b) = [-1], (c) = []]", "[(b) = -1]"),
    ])
    func aListSetsAnOptionOnceForEachValue(frame: String, list: String, plain: String) throws {
        let texts = try [list, plain].map {
            try schema("import 'confluent/meta.proto';" + frame.replacing("%", with: $0)).canonicalText
        }
        #expect(texts[0] == texts[1])
    }

    @Test func dependenciesReplaceBuiltInFiles() throws {
        let text = "import 'google/type/date.proto'; message M { google.type.Date a = 1; }"
        let own = ["google/type/date.proto": "package google.type; message Date { int32 days = 1; }"]
        #expect(try schema(text).decode(bytes("0a 02 08 07")).description == #"{"a":{"year":7}}"#)
        #expect(try schema(text, imports: own).decode(bytes("0a 02 08 07")).description == #"{"a":{"days":7}}"#)
    }

    @Test(arguments: [
        ("message M { bool a = 1 }", "line 2, column 24: Expected \";\""),
        ("message M {\n  X a = 1; }", "line 3, column 3: \"X\" is not defined"),
        ("message M { bool aB = 1; bool a_b = 2; }", "field \"a_b\" conflicts with field \"aB\""),
        ("message M { reserved 'ID'; bool id = 1; bool ID = 2; }", "\"ID\" is reserved"),
        ("message M { bool id = 1; bool ID = 1; }", "already been used in \"M\" by field \"id\""),
        ("option (a) = [1, 2];\nmessage M { X a = 1; }", "line 3, column 13: \"X\" is not defined"),
        ("option (a) = [1;", "line 2, column 14: Expected option value"),
        ("import 'x';", "line 2, column 1: the import \"x\" is neither built in nor among the references"),
        ("import 'broken';", "in broken, line 2, column 1: Expected top-level"),
        ("import 'a';", "in b, line 2, column 1: the import \"a\" leads back to this file"),
        ("import '0';", "more than 100 imports away"),
        (String(repeating: "{", count: 101), "line 2, column 101: braces are nested more than 100 deep"),
        ("message \(String(repeating: "M", count: 1025)) {}", "longer than 1024 bytes"),
    ])
    func refusalsSayWhereAndWhy(text: String, reason: String) throws {
        var imports = ["broken": "?", "a": "import 'b';", "b": "import 'a';"]
        for link in 0...100 { imports["\(link)"] = "import '\(link + 1)';" }
        let error = try #require(throws: SchemaError.self) { try schema(text, imports: imports) }
        #expect(error.description.contains(reason))
        #expect(!error.isTemporary)
    }

    @Test(arguments: ["// New.\nedition = \"2023\";", Base64.encode([0x62, 8] + "editions".utf8 + bytes("70 e8 07"))])
    func editionsAreRefused(text: String) throws {
        let error = try #require(throws: SchemaError.self) { try ProtobufSchema(text, dependencies: []) }
        #expect(error.description.contains("editions are not supported"))
    }

    @Test func messagesAreFoundByName() throws {
        let parsed = try schema(
            "package p; message A { message B {} message C {} message D {} } message B { message C {} }")
        let names = ["p.A": [0], ".p.A": [0], "B": [1], "A.B": [0, 0], "D": [0, 2], "C": nil, "p": nil, "": nil]
        for (name, indexes) in names { #expect(parsed.messageIndexes(ofMessage: name) == indexes) }
        #expect(parsed.recordName(messageIndexes: []) == "p.A")
        for indexes in [[2], [-1], [0, 3], [1, 0, 0]] { #expect(parsed.recordName(messageIndexes: indexes) == nil) }
    }
}
