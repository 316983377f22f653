import MartletProtobufSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

struct SampleTests {
    /// Returns the text of the sample after checking that it encodes to a valid payload.
    private func validSample(of schema: ProtobufSchema, at indexes: [Int] = [0]) throws -> String {
        let sample = schema.sample(messageIndexes: indexes)
        #expect(sample.problem == nil, "\(schema.canonicalText)")
        let value = try #require(sample.value)
        #expect(schema.problem(with: try schema.encode(value, messageIndexes: indexes), at: indexes) == nil)
        return value.description
    }

    @Test func theSchemasOfTheTablesHaveValidSamples() throws {
        let options = SchemaDependency(name: "options.proto", text: try table("options.proto"))
        var schemas = try ["defaults", "groups", "shop"].map { name in
            try ProtobufSchema(table("\(name).proto"), dependencies: [options])
        }
        for pair in try rows(of: "pairs.jsonl", as: CompatibilityTests.Pair.self) {
            schemas.append(try schema(pair.old, syntax: pair.syntax, imports: ["i.proto": pair.imports?.first ?? ""]))
            schemas.append(try schema(pair.new, syntax: pair.syntax, imports: ["i.proto": pair.imports?.last ?? ""]))
        }
        for schema in schemas {
            for indexes in [[0], [1], [2], [0, 0]] where schema.recordName(messageIndexes: indexes) != nil {
                // Messages with groups cannot be written as JSON at all.
                if schema.sample(messageIndexes: indexes).problem?.contains("is a group") == true { continue }
                _ = try validSample(of: schema, at: indexes)
            }
        }
    }

    @Test func aSampleHasOneFieldOfEachOneofAndEndsRecursion() throws {
        let order = try schema(
            """
            message Order {
              enum State { NEW = 0; PAID = 1; }
              State state = 1;
              oneof payment { Order earlier = 2; string card = 3; string iban = 4; }
              map<bool, bytes> flags = 5;
              repeated Order parts = 6;
              repeated sint64 counts = 7;
            }
            """)
        let expected = #"{"state":"NEW","card":"text","flags":{"true":"dGV4dA=="},"parts":[],"counts":[1]}"#
        #expect(try validSample(of: order) == expected)
    }

    @Test(arguments: [
        ("any", ["Any"]), ("timestamp", ["Timestamp"]), ("duration", ["Duration"]), ("empty", ["Empty"]),
        ("field_mask", ["FieldMask"]), ("struct", ["Struct", "Value", "ListValue", "NullValue"]),
        (
            "wrappers",
            ["Double", "Float", "Int64", "UInt64", "Int32", "UInt32", "Bool", "String", "Bytes"].map { $0 + "Value" }
        ),
    ])
    func wellKnownTypesHaveTheirOwnForms(file: String, types: [String]) throws {
        let fields = types.enumerated().map { index, type in
            "google.protobuf.\(type) one\(index) = \(index + 1); "
                + "map<string, google.protobuf.\(type)> many\(index) = \(index + 101);"
        }
        let schema = try schema("import \"google/protobuf/\(file).proto\"; message M { \(fields.joined()) }")
        let sample = try JSON(Array(validSample(of: schema).utf8))
        #expect(sample.members?.count == 2 * types.count)
    }

    @Test func exponentialSchemasAreBounded() throws {
        func doubling(_ label: String) throws -> ProtobufSchema {
            let messages = (0..<15).map { level in
                "message M\(level) { \((1...8).map { "\(label) M\(level + 1) f\($0) = \($0);" }.joined()) }"
            }
            return try schema(messages.joined() + "message M15 {}", syntax: 2)
        }
        #expect(try validSample(of: doubling("optional")) == "{}")
        #expect(try doubling("required").sample(messageIndexes: [0]).problem?.contains("64 KiB") == true)
    }
}
