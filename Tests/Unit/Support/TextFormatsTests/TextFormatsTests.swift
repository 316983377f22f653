import MartletTextFormats
import Testing

private func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

@Suite struct JSONTests {
    @Test(arguments: [
        #"{"a":[1,-2.5e+3,0],"b":{"c":null}}"#, #""\u00e9\ud83d\ude00\n""#, " true ", "[]", "{}", "0", "-0.1",
    ])
    func jsonIsRead(text: String) throws {
        _ = try JSON(bytes(text))
    }

    @Test(arguments: [
        "", "{", "[1,]", "{\"a\"}", "{\"a\":1,}", "01", "1.", "1e", "+1", "tru", "nul", "\"", "\"\\x\"", "\"\\u12\"",
        "\"\\ud800\"", "\"\\ud800\\u0041\"", "1 2", "\"\u{1}\"", "{a:1}", "[1 2]", "-", "'a'",
    ])
    func whatIsNotJSONIsRefused(text: String) {
        #expect(throws: JSONError.self) { try JSON(bytes(text)) }
    }

    @Test func jsonValuesKeepTheirText() throws {
        let text = bytes(#"{"n":1.50,"o":{ "x" : [1, 2] },"s":"\u0041\u001f\u0008"}"#)
        #expect(try JSON(text).description == #"{"n":1.50,"o":{"x":[1,2]},"s":"A\u001F\b"}"#)
        #expect(try JSON(text, verbatimMembers: ["o"])["o"] == .string(#"{ "x" : [1, 2] }"#))
        #expect(try JSON(bytes(#""a\u00e9\"\ud83d\ude00z""#)) == .string("aé\"😀z"))
        let deep = String(repeating: "[", count: 10_000)
        #expect(throws: JSONError.self) { try JSON(bytes(deep)) }
        #expect(try JSON([34, 240, 159, 152, 128, 34]) == .string("😀"))
        #expect(throws: JSONError.self) { try JSON([34, 255, 34]) }
    }

    @Test func truncatedAndRandomJSONNeverTraps() {
        let good = bytes(#"{"key":"a\u00e9\n","value":{"x":[1,2.5e3,true,null]},"headers":[{"key":"a","value":"b"}]}"#)
        for length in 0..<good.count { #expect(throws: JSONError.self) { try JSON(Array(good[..<length])) } }
        for seed in 0..<20_000 {
            var text = good
            text[seed % text.count] = UInt8(truncatingIfNeeded: seed &* 31 &+ seed / 97)
            text[seed * 7 % text.count] = UInt8(truncatingIfNeeded: seed &* 17)
            _ = try? JSON(text)
        }
    }

    @Test func membersAreFoundByName() throws {
        let json = try JSON(bytes(#"{"a":{"b":"c"},"a":{"b":"d"}}"#))
        #expect(json["a"]?["b"] == .string("d"))
        #expect(json["b"] == nil && JSON.null["a"] == nil)
    }
}

@Suite struct Base64Tests {
    @Test(arguments: [("", ""), ("f", "Zg=="), ("fo", "Zm8="), ("foo", "Zm9v"), ("foob", "Zm9vYg==")])
    func base64(plain: String, encoded: String) {
        #expect(Base64.encode(bytes(plain)) == encoded)
        #expect(Base64.decode(encoded) == bytes(plain))
    }

    @Test(arguments: ["Z", "Zg", "Zg=", "Zg==Z", "Z===", "Zm9v=", "Z\u{e9}==", "Z g="])
    func whatIsNotBase64IsRefused(text: String) {
        #expect(Base64.decode(text) == nil)
    }
}

@Suite struct PercentEncodingTests {
    @Test func onlyUnreservedCharactersStayAsTheyAre() {
        #expect("aZ09-._~".percentEncoded == "aZ09-._~")
        #expect("a/b c+=\n\u{e9}".percentEncoded == "a%2Fb%20c%2B%3D%0A%C3%A9")
    }

    @Test(arguments: [("a%2Fb%2f", "a/b/"), ("%C3%A9", "\u{e9}"), ("100%", "100%"), ("%2", "%2"), ("%zz%41", "%zzA")])
    func escapesAreDecoded(text: String, decoded: String) {
        #expect(PercentEncoding.decode(text.utf8) == bytes(decoded))
    }
}
