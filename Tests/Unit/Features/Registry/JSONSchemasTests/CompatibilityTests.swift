import MartletJSONSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

struct CompatibilityTests {
    /// `backward` lists the rules that break when `new` reads what `old` writes, `forward` the other way round.
    @Test func everyRule() throws {
        for row in try table("compatibility") {
            let (old, new) = (try schema(row["old"]), try schema(row["new"]))
            #expect(try new.rules(brokenBy: old).map(JSON.string) == row.elements(of: "backward"), "\(row)")
            #expect(try old.rules(brokenBy: new).map(JSON.string) == row.elements(of: "forward"), "\(row)")
        }
    }

    @Test func eachAdviceForAnOpenObjectWorks() throws {
        let old = try schema(#"{"type":"object"}"#)
        let new = try schema(#"{"properties":{"country":{"type":"string"}}}"#)
        let advice = try #require(new.incompatibilities(withWriter: old).first).adviceForReader

        #expect(advice.contains(#""country": {}"#))
        #expect(try schema(#"{"properties":{"country": {}}}"#).rules(brokenBy: old) == [])

        #expect(advice.contains(#""additionalProperties": false"#))
        let closed = try schema(#"{"additionalProperties":false}"#)
        let extended = try schema(#"{"additionalProperties":false,"properties":{"city":{"type":"string"}}}"#)
        #expect(extended.rules(brokenBy: closed) == [])

        #expect(advice.contains("FORWARD"))
        #expect(old.rules(brokenBy: new) == [])
    }

    @Test func aChangeInAReferenceIsFoundAtItsPlaceInTheData() throws {
        let text = #"{"properties":{"tags":{"items":{"$ref":"tag"}}}}"#
        let reader = try schema(text, ["tag": #"{"maxLength":5}"#])
        let expected = Incompatibility(
            rule: "MAX_LENGTH_DECREASED", path: "$.tags[*]",
            problem: #"the reader's "maxLength" of 5 is stricter than the writer's of 8"#,
            adviceForReader: #"set "maxLength" to 8 or more"#, adviceForWriter: #"set "maxLength" to 5 or less"#)
        #expect(try reader.incompatibilities(withWriter: schema(text, ["tag": #"{"maxLength":8}"#])) == [expected])
    }

    @Test func aChangeAtTheEndOfALongChainIsFound() throws {
        let reader = try chain(100, last: #"{"type":"integer"}"#) { #"{"items":\#($0)}"# }
        let writer = try chain(100, last: #"{"type":"number"}"#) { #"{"items":\#($0)}"# }
        #expect(reader.rules(brokenBy: writer) == ["TYPE_NARROWED"])
        #expect(writer.rules(brokenBy: reader) == [])
    }

    @Test func atMostAHundredAreListed() throws {
        let reader = try schema(#"{"properties":{\#(list(0..<150) { #""p\#($0)":false"# })}}"#)
        #expect(try reader.rules(brokenBy: schema(#"{"type":"object"}"#)).count == 100)
    }

    @Test func longUnionsInTheSameOrderFitTheBudget() throws {
        let union = { (values: Range<Int>) in try schema(#"{"oneOf":[\#(list(values) { #"{"const":\#($0)}"# })]}"#) }
        #expect(try union(0..<1500).rules(brokenBy: union(1..<1499)) == [])
    }

    @Test func aComparisonBeyondTheBudgetIsRefused() throws {
        let reader = try schema(#"{"patternProperties":{"^a{1000}":true}}"#)
        let writer = try schema(#"{"properties":{"\#(String(repeating: "a", count: 30_000))":true}}"#)
        #expect(reader.rules(brokenBy: writer) == ["SCHEMA_TOO_COMPLEX"])
    }
}
