import MartletJSONSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

struct SampleTests {
    @Test func theSchemasOfTheTablesHaveValidSamplesOrSayWhyNot() throws {
        let sources =
            try table("validation").map { $0["schema"] } + table("compatibility").flatMap { [$0["old"], $0["new"]] }
        var unsolved: Set<String> = []
        for source in sources {
            let schema = try schema(source)
            let sample = schema.sample(messageIndexes: [])
            if sample.problem == nil {
                #expect(schema.refusal(of: try #require(sample.value).serialized) == nil, "\(schema.canonicalText)")
            } else {
                unsolved.insert(schema.canonicalText)
            }
        }
        #expect(unsolved == ["false", #"{"type":"string","pattern":"^x"}"#])
    }

    @Test(arguments: [
        (#"{"properties":{"z":{"type":"integer"},"a":{"type":["null","boolean"]}}}"#, #"{"z":1,"a":true}"#),
        (#"{"enum":["NEW","PAID"]}"#, #""NEW""#),
        (#"{"const":{"a":[null]}}"#, #"{"a":[null]}"#),
        (#"{"type":"integer","exclusiveMinimum":500,"multipleOf":7}"#, "504"),
        (#"{"type":"number","maximum":-0.5,"multipleOf":0.01}"#, "-0.5"),
        (#"{"type":"number","exclusiveMinimum":0,"exclusiveMaximum":1}"#, "0.5"),
        (#"{"allOf":[{"multipleOf":4},{"multipleOf":6},{"minimum":1}]}"#, "12"),
        (#"{"type":"string","minLength":6}"#, #""textxx""#),
        (#"{"type":"string","format":"date"}"#, #""2026-01-01""#),
        (#"{"type":"string","pattern":"^A-\\d+$","examples":["A-7"]}"#, #""A-7""#),
        (##"{"oneOf":[{"type":"null"},{"$ref":"#/$defs/id"}],"$defs":{"id":{"type":"integer"}}}"##, "1"),
        (#"{"items":{"type":"integer"},"minItems":3,"uniqueItems":true}"#, "[1,2,3]"),
        (#"{"type":"object","additionalProperties":{"type":"boolean"}}"#, #"{"key":true}"#),
        (#"{"properties":{"a":{},"b":{}},"oneOf":[{"required":["a"]},{"required":["b"]}]}"#, #"{"a":"text"}"#),
        (##"{"type":"object","properties":{"next":{"$ref":"#"},"all":{"items":{"$ref":"#"}}}}"##, #"{"all":[]}"#),
        (#"{"properties":{"sku":{"type":"string","pattern":"^A-\\d+$"},"n":{"const":2}}}"#, #"{"n":2}"#),
    ])
    func samplesFollowTheKeywords(text: String, expected: String) throws {
        let sample = try schema(text).sample(messageIndexes: [])
        #expect(sample.value?.description == expected)
        #expect(sample.problem == nil)
    }

    @Test func aReferenceLeadsIntoAnotherSchema() throws {
        let refund = try schema(#"{"properties":{"total":{"$ref":"cents.json"}}}"#, ["cents.json": #"{"minimum":100}"#])
        #expect(refund.sample(messageIndexes: []).value?.description == #"{"total":100}"#)
    }

    @Test func aRequiredPatternLeavesADraftWithItsProblem() throws {
        let text = #"{"type":"object","properties":{"sku":{"type":"string","pattern":"^A-\\d+$"}},"required":["sku"]}"#
        let sample = try schema(text).sample(messageIndexes: [])
        #expect(sample.value?.description == #"{"sku":"text"}"#)
        #expect(sample.problem?.hasPrefix("$.sku: ") == true)
    }

    @Test func costlySchemasEndWithAProblem() throws {
        let schemas = try [
            schema(#"{"type":"string","minLength":9223372036854775807}"#),
            schema(#"{"type":"array","minItems":9223372036854775807,"uniqueItems":true}"#),
            schema(#"{"type":"object","minProperties":9223372036854775807}"#),
            schema(#"{"type":"integer","minimum":1e999,"maximum":-1e999,"multipleOf":1e-999}"#),
            chain(30, last: "true") { #"{"type":"object","properties":{"a":\#($0),"b":\#($0)},"required":["a","b"]}"# },
            chain(60, last: "false") { #"{"anyOf":[\#($0),{"allOf":[\#($0)]}]}"# },
        ]
        for schema in schemas {
            #expect(schema.sample(messageIndexes: []).problem != nil, "\(schema.canonicalText.prefix(80))")
        }
    }
}
