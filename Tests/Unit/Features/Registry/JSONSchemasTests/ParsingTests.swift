import MartletJSONSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

struct ParsingTests {
    @Test func textsAreCompactAndSortedOnlyWhenNormalized() throws {
        let parsed = try schema(#"{ "title": "x", "enum": [ {"b": 1, "a": "\u00e9\/"}, 0 ], "title": "View" }"#)
        #expect(parsed.canonicalText == #"{"title":"View","enum":[{"b":1,"a":"é/"},0]}"#)
        #expect(parsed.normalizedText == #"{"enum":[{"a":"é/","b":1},0],"title":"View"}"#)
        #expect(parsed.recordName(messageIndexes: []) == "View")
    }

    @Test func numbersAreSpelledAsJavaDoes() throws {
        let parsed = try schema(#"{"x":[100,1.50,1e3,-12.5e-1,0.000001,0.0000001,-0,-0.0,120e1,0e5]}"#)
        #expect(parsed.canonicalText == #"{"x":[100,1.50,1E+3,-1.25,0.000001,1E-7,0,0.0,1.20E+3,0E+5]}"#)
    }

    @Test(arguments: [
        ("{", "the schema is not JSON"),
        (#""string""#, "the schema must be an object, true or false"),
        (#"{"type":"record"}"#, "#/type must be one of"),
        (#"{"properties":{"a":"string"}}"#, "#/properties/a must be an object"),
        (#"{"properties":[]}"#, "#/properties must be an object"),
        (#"{"required":true}"#, "#/required must be an array"),
        (#"{"required":[1]}"#, "#/required/0 must be a string"),
        (#"{"minLength":-1}"#, "#/minLength must be an integer"),
        (#"{"exclusiveMinimum":true}"#, "#/exclusiveMinimum must be a number"),
        (#"{"multipleOf":0}"#, "#/multipleOf must be greater than 0"),
        (#"{"pattern":"(?=a"}"#, "#/pattern is not a regular expression: missing closing )"),
        (#"{"$schema":"https://json-schema.org/draft/2020-12/schema","items":[]}"#, "prefixItems"),
        (##"{"$ref":"#/definitions/a"}"##, "does not exist"),
        (#"{"$ref":"https://example.com/a.json"}"#, "nothing is downloaded"),
        (##"{"anyOf":[true,{"$ref":"#"}]}"##, "refers back to itself"),
    ])
    func mistakesAreNamed(text: String, reason: String) throws {
        #expect(try #require(throws: SchemaError.self) { try schema(text) }.description.contains(reason))
    }

    @Test func limitsAreKept() throws {
        for (text, reason) in [
            (#"{"anyOf":[\#(list(0..<2100) { #"{"pattern":"a\#($0)"}"# })]}"#, "MiB of memory"),
            (#"{"$id":"\#(String(repeating: "a", count: 2049))"}"#, "has a URI of more than"),
        ] {
            try mistakesAreNamed(text: text, reason: reason)
        }
        _ = try schema(#"{"anyOf":[\#(list(0..<2100) { _ in #"{"pattern":"a"}"# })]}"#)
    }

    @Test(arguments: ["types/ids.json", "./types/ids.json#", "https://example.com/types/ids.json"])
    func referencesAreFoundByName(reference: String) throws {
        let parsed = try schema(
            #"{"$id":"https://example.com/view.json","properties":{"ids":{"$ref":"\#(reference)"}}}"#,
            [
                "id.json": #"{"definitions":{"id":{"type":"integer"}}}"#,
                "types/ids.json": #"{"items":{"$ref":"id.json#/definitions/id"}}"#,
            ])
        #expect(parsed.refusal(of: #"{"ids":[1,"2"]}"#) == "$.ids[1]: expected integer, found string")
    }
}
