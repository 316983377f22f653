import MartletJSONSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

struct ValidationTests {
    @Test func runningOutOfTheCallersStepsIsNoVerdict() throws {
        let parsed = try schema(#"{"allOf":[\#(list(0..<20) { #"{"items":{"maximum":\#($0 + 1)}}"# })]}"#)
        func judge(last: Int, within steps: Int) throws -> Bool {
            try Array("[\(list(0..<100) { _ in "1" }),\(last)]".utf8).withUnsafeBytes {
                try parsed.validate($0, messageIndexes: [], within: steps)
            }
        }
        #expect(try judge(last: 1, within: 1_000_000))
        #expect(throws: PayloadError.self) { try judge(last: 2, within: 1_000_000) }
        #expect(try !judge(last: 1, within: 10_000))
        #expect(try !judge(last: 2, within: 1_000))
    }

    @Test func everyKeyword() throws {
        for row in try table("validation") {
            let parsed = try schema(row["schema"])
            for value in try row.elements(of: "valid") {
                #expect(parsed.refusal(of: value.serialized) == nil, "\(value) in \(parsed.canonicalText)")
            }
            for value in try row.elements(of: "invalid") {
                #expect(parsed.refusal(of: value.serialized)?.first == "$", "\(value) in \(parsed.canonicalText)")
            }
        }
    }

    @Test(arguments: [
        (#"{"items":{"required":["a"]}}"#, #"[{"a":1},{}]"#, #"$[1]: the required property "a" is missing"#),
        (#"{"additionalProperties":false}"#, #"{"\u0061":1}"#, "$.a: the schema allows no value here"),
        (#"{"enum":["a","b"]}"#, "1", #"$: expected one of "a", "b""#),
        (#"{"maxLength":1}"#, #""ab""#, "$: the number of characters is 2, expected at most 1"),
        (
            #"{"oneOf":[{"type":"null"},{"items":{"minimum":10}}]}"#, "[1]",
            "$[0]: expected at least 10 (no alternative fits; this is the closest)"
        ),
        ("{}", "", "the payload is not JSON: expected a value at column 1"),
        ("{}", "1 2", "the payload is not JSON: expected the end at column 3"),
    ])
    func refusalsNameThePlace(text: String, payload: String, reason: String) throws {
        #expect(try schema(text).refusal(of: payload) == reason)
    }

    @Test func encodingValidatesAndDecodingTakesItBack() throws {
        let (parsed, value) = (try schema(#"{"type":"array"}"#), JSON.array([.number("1.50"), .string("é\n")]))
        let payload = try parsed.encode(value, messageIndexes: [])
        #expect(try payload.withUnsafeBytes { try parsed.decode($0, messageIndexes: []) } == value)
        #expect(throws: PayloadError("$: expected array, found null")) { try parsed.encode(.null, messageIndexes: []) }
    }

    @Test func objectsMayHaveMoreThan64Properties() throws {
        let members = { (count: Int) in "{\(list(0..<count) { "\"p\($0)\":true" })}" }
        let parsed = try schema(
            """
            {"$schema":"https://json-schema.org/draft/2020-12/schema","unevaluatedProperties":false,
             "allOf":[{"properties":\(members(200)),"required":["p199"]}]}
            """)
        #expect(parsed.refusal(of: members(200)) == nil)
        #expect(parsed.refusal(of: members(199)) == #"$: the required property "p199" is missing"#)
        #expect(parsed.refusal(of: members(201)) == "$.p200: the schema allows no value here")
    }

    @Test func longArraysAreCheckedForUniquenessWithinTheBudget() throws {
        let refusal = try schema(#"{"uniqueItems":true}"#).refusal(of: "[\(list(0..<10_000) { "\($0)" }),7e0]")
        #expect(refusal?.hasPrefix("$[10000]: the item equals") == true)
    }

    @Test func theBudgetGrowsWithThePayload() throws {
        let parsed = try chain(12, last: "true") { #"{"if":\#($0),"then":\#($0)}"# }
        #expect(parsed.refusal(of: "1")?.contains("too many steps") == true)
        #expect(parsed.refusal(of: String(repeating: "1", count: 1000)) == nil)
    }

    @Test func depthIsLimited() throws {
        let nested = { (depth: Int) in String(repeating: "[", count: depth) + String(repeating: "]", count: depth) }
        let parsed = try schema(##"{"anyOf":[{"items":{"$ref":"#"}}]}"##)
        #expect(parsed.refusal(of: nested(256)) == nil)
        #expect(parsed.refusal(of: nested(257)) == "the payload is nested more than 256 deep")
        #expect(try chain(801, last: "true") { $0 }.refusal(of: "1")?.contains("within each other") == true)
    }
}
