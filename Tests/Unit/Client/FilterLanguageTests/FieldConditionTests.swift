import Testing

@testable import MartletFilterLanguage

@Suite struct FieldConditionTests {
    @Test(arguments: [
        "a", "=1", "a!=1", "a>=1", "a==1", "a = 1", ".a=1", "$.a=1", "$[0]=1", "a.=1", "a..b=1", "a[=1", "a]=1",
        "a[]=1", "a[*]=1", "a[-1]=1", "a[0]b=1", "a.[0]=1", "a['b']=1", "a[99999999999999999999]=1",
    ])
    func refuses(condition: String) { #expect(FieldCondition(condition) == nil) }

    @Test(arguments: [
        ("a=1", #"{"a": 1}"#, true), ("a=1", #"{"a": "1"}"#, true), ("a=1", #"{"a": 11, "b": 1}"#, false),
        ("a=1200", #"{"a long name": 0, "a": 1.2E3}"#, true), ("a=12", #"{"a long name": 0, "a": 12.0}"#, true),
        ("a=12.5", #"{"a": 1.250e1}"#, true), ("a=2.0", #"{"a": 2}"#, true),
        ("a=9007199254740993", #"{"a": 9007199254740992}"#, false), ("a=null", #"{"a": null}"#, true),
        ("a=", #"{"a": ""}"#, true), ("a=x=y", #"{"a": "x=y"}"#, true), ("a=é", #"{"\u0061": "\u00e9"}"#, true),
        ("a.b=x", #"{"a": [{"b": "y"}, {"b": ["x"]}]}"#, true), ("a.b=x", #"{"a.b": "x"}"#, true),
        ("b=x", #"{"a": {"b": "x"}}"#, false), ("ab=x", #"{"a": {"": "x"}}"#, false), ("a=x", #"{"a": "x""#, false),
        ("a.1=x", #"{"a": ["y", "x"]}"#, true), ("a.0=x", #"{"a": ["y", "x"]}"#, false),
        ("a.1=x", #"{"a": [{"1": "x"}]}"#, true),
        ("a[1].b=x", #"{"a": [{"b": ["y"]}, {"b": "x"}]}"#, true),
        ("a[0].b=x", #"{"a": [{"b": "y"}, {"b": "x"}]}"#, false),
        ("a[1]=x", #"{"a": ["x"], "x": "x"}"#, false), ("a[0]=x", #"{"a": "x"}"#, false),
        ("a[0]=x", #"{"a[0]": "x"}"#, true),
        ("[1][0]=x", #"[[], ["x"]]"#, true), ("a.b[1]=x", #"{"a": [{"b": []}, {"b": [0, "x"]}]}"#, true),
    ])
    func compares(condition: String, json: String, isMet: Bool) throws {
        #expect((try verdict(of: [condition], for: SampleRecord(value: json)) == .match) == isMet)
    }

    @Test(arguments: [
        ("total=12.5", #"{"total": "12.50"}"#), ("zip=01234", #"{"zip": 1234, "x": "01234"}"#),
        ("a=1", #"{"a": true, "b": 1}"#), ("a={}", #"{"a": {}}"#), ("a.b=1", #"{"a": 1}"#),
        ("a=1", #"{"a": "1.0", "b": 1}"#),
    ])
    func anotherTypeOrSpellingIsAMismatch(condition: String, json: String) throws {
        #expect(try verdict(of: [condition], for: SampleRecord(value: json)) == .mismatch)
    }

    @Test func allConditionsHaveToBeMet() throws {
        let record = SampleRecord(value: #"{"a": 1, "b": false}"#)
        #expect(try verdict(of: ["a=1", "b=false"], for: record) == .match)
        #expect(try verdict(of: ["a=1", "b=1"], for: record) == .mismatch)
        #expect(FilterExpression(allOf: []) == nil)
    }

    @Test func aValueThatIsNoWholeObjectOrArrayCannotBeJudged() throws {
        #expect(try verdict(of: ["a=1"], for: SampleRecord(value: "plain")) == .error(.notJSON))
        #expect(try verdict(of: ["a=1"], for: SampleRecord(value: "1", isDecoded: true)) == .error(.notJSON))
        #expect(try verdict(of: ["a=1"], for: SampleRecord(value: #"{"a": 1, "b": "#)) == .error(.malformedJSON))
        #expect(try verdict(of: ["a=1"], for: SampleRecord(value: #"{"b" 2, "a": 1}"#)) == .error(.malformedJSON))
        #expect(try verdict(of: ["a=1"], for: SampleRecord(value: nil)) == .mismatch)
        #expect(try verdict(of: ["a=1"], for: SampleRecord(value: "null", isDecoded: true)) == .mismatch)
    }

    @Test func depthAndWorkAreBounded() throws {
        func nested(depth: Int) -> SampleRecord {
            SampleRecord(value: String(repeating: "[", count: depth) + "1" + String(repeating: "]", count: depth))
        }
        #expect(try verdict(of: ["a=1"], for: nested(depth: 1_000)) == .error(.malformedJSON))
        // Each of these steps can be taken at any of the arrays.
        let ambiguous = String(repeating: "0.", count: 30) + "a=1"
        #expect(try verdict(of: [ambiguous], for: nested(depth: 60)) == .error(.tooCostly))
    }

    @Test func fieldsThatNoRecordHadAreNamedAsTheyWereWritten() throws {
        let evaluator = try evaluator(of: ["ship.to=Rome", "to=Lima", "ship=x", "tags=x", "tags[0]=x"])
        let record = SampleRecord(value: #"{"ship": {"to": "Lima"}, "tags": []}"#)
        #expect(withExtendedLifetime(record) { evaluator.evaluate(record.input) } == .mismatch)
        #expect(evaluator.missingFields == ["to", "tags[0]"])
    }

    private func evaluator(of texts: [String]) throws -> FilterEvaluator {
        let conditions = try texts.map { try #require(FieldCondition($0)) }
        let expression = try #require(FilterExpression(allOf: conditions))
        return FilterEvaluator(expression, limitsWork: true)
    }

    private func verdict(of conditions: [String], for record: SampleRecord) throws -> FilterEvaluator.Verdict {
        let evaluator = try evaluator(of: conditions)
        return withExtendedLifetime(record) { evaluator.evaluate(record.input) }
    }
}
