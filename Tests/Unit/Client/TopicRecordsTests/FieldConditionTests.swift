import Testing

@testable import MartletTopicRecords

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
        let condition = try #require(FieldCondition(condition))
        #expect(
            Array(json.utf8).withUnsafeBytes { condition.mayBeMet(by: $0) && TokenizedJSON.test($0, condition.isMet) }
                == isMet)
    }
}
