import MartletAvroSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

struct TextTests {
    @Test func textsAndRefusalsAreThoseOfConfluent() throws {
        for row in try table("texts") {
            let text = try #require(row["text"]?.stringValue)
            let dependencies = (row["dependencies"]?.elements ?? []).compactMap(\.stringValue).map {
                SchemaDependency(name: "other", text: $0)
            }
            guard let schema = try? AvroSchema(text, dependencies: dependencies) else {
                #expect(row["canonical"] == .null, "\(text)")
                continue
            }
            let (canonical, normalized) = (schema.canonicalText, schema.normalizedText)
            expectSameBytes(canonical, row["canonical"]?.stringValue ?? "a refusal")
            if let expected = row["normalized"]?.stringValue { expectSameBytes(normalized, expected) }
            // Unlike Confluent's registry, Java's Avro takes these names in a new schema too.
            let hasOtherLetters = [#""\u00e9""#, #""\uc774\ub984""#, #""\u00c5""#].contains { text.contains($0) }
            let isValid = hasOtherLetters || row["validAsNew"]?.boolValue == true
            #expect(((try? schema.validateAsNew()) != nil) == isValid, "\(text)")
            expectSameBytes(try AvroSchema(canonical, dependencies: dependencies).canonicalText, canonical)
            expectSameBytes(try AvroSchema(normalized, dependencies: dependencies).normalizedText, normalized)
        }
    }

    @Test(arguments: [
        record("R", "['null','string'],'default':'x'"),
        "{'type':'record','name':'R','namespace':'a','fields':[{'name':'f','type':"
            + "{'type':'fixed','name':'F','namespace':'','size':1}}]}",
    ])
    func normalizingKeepsTheMeaning(text: String) throws { #expect(try schema(text).normalizedText == quoted(text)) }

    @Test func aSchemaWhoseTextWouldMeanOtherTypesIsRefused() {
        #expect(throws: SchemaError("the name S is ambiguous inside a: give every type a namespace")) {
            try schema(record("a.R", record("S"), record(".S"), record(".S")))
        }
    }

    @Test(arguments: [("+Infinity", "'Infinity'"), ("-NaN", "'NaN'"), ("0x1p3", "8.0"), ("-0x1.8p1f", "-3.0")])
    func aDefaultInQuotesIsAnyLiteralOfJava(literal: String, stored: String) throws {
        let parsed = try schema(record("R", "'double','default':'\(literal)'"))
        #expect(parsed.canonicalText == quoted(record("R", "'double','default':\(stored)")))
    }

    @Test func errorsNameThePlace() {
        #expect(throws: SchemaError("R.f1: the union's branch int occurs twice")) {
            try schema(record("R", "'int'", "['int','int']"))
        }
        #expect(throws: SchemaError("R.f0: the default null does not fit the type string")) {
            try schema(record("R", "'string','default':null")).validateAsNew()
        }
        #expect(throws: SchemaError("reference a.B: the type C is defined neither in the schema nor in its references"))
        {
            try AvroSchema("[]", dependencies: [SchemaDependency(name: "a.B", text: quoted("'C'"))])
        }
    }

    @Test func namedTypesHaveARecordName() throws {
        #expect(try schema(record("a.R")).recordName(messageIndexes: []) == "a.R")
        #expect(try schema("'int'").recordName(messageIndexes: []) == nil)
    }

    private func expectSameBytes(_ actual: String, _ expected: String, at place: SourceLocation = #_sourceLocation) {
        if !actual.utf8.elementsEqual(expected.utf8) {
            Issue.record("\(actual) is not \(expected)", sourceLocation: place)
        }
    }
}
