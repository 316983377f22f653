import MartletBytes
import MartletClocks
import MartletRecords
import MartletTestSupport
import Testing

@testable import MartletFilterLanguage

/// A record whose bytes last as long as it does.
final class SampleRecord {
    let input: FilterInput
    private let arena = ByteArena()

    /// - Parameter headers: their names and values have less than 64 bytes.
    init(key: String? = nil, value: String?, isDecoded: Bool = false, headers: KeyValuePairs<String, String> = [:]) {
        // The body of a record without key and value. Its numbers are zigzag varints.
        var body: [UInt8] = [0, 0, 0, 1, 1, UInt8(2 * headers.count)]
        for text in headers.flatMap({ [$0.key, $0.value] }) { body += [UInt8(2 * text.utf8.count)] + text.utf8 }
        let arena = arena
        let keyBytes = key.map { arena.copy($0.utf8) }
        let valueBytes = value.map { arena.copy($0.utf8) }
        let valuePart =
            if isDecoded, let valueBytes { FilterInput.Part.decoded(valueBytes) } else {
                FilterInput.Part(stored: valueBytes)
            }
        guard let view = try? RecordView(body: arena.copy(body)) else { preconditionFailure("the body is valid") }
        input = FilterInput(
            partition: 2, offset: 17, timestamp: Self.now.timestamp - 60_000, key: FilterInput.Part(stored: keyBytes),
            value: valuePart, headers: view.headers)
    }

    /// Makes a record whose value is a Protobuf message with these two JSON texts.
    init(withDefaults: String, withoutDefaults: String) {
        let value = FilterInput.Part.message(
            withDefaults: arena.copy(withDefaults.utf8), withoutDefaults: arena.copy(withoutDefaults.utf8))
        guard let view = try? RecordView(body: arena.copy([0, 0, 0, 1, 1, 0] as [UInt8])) else {
            preconditionFailure("the body is valid")
        }
        input = FilterInput(partition: 0, offset: 0, timestamp: 0, key: .null, value: value, headers: view.headers)
    }

    /// 2026-01-01T00:00:00Z.
    static let now = WallTime(timestamp: 1_767_225_600_000)

    func verdict(of filter: String, limitsWork: Bool = true) throws -> FilterEvaluator.Verdict {
        let evaluator = FilterEvaluator(try FilterExpression(filter, now: Self.now), limitsWork: limitsWork)
        return evaluator.evaluate(input)
    }
}

@Suite struct ProtobufPresenceTests {
    @Test func findsTheOneSetFieldInALongArray() throws {
        let unset = String(repeating: #"{"sku":"A7","discount":0},"#, count: 2_000)
        let omitted = String(repeating: #"{"sku":"A7"},"#, count: 2_000)
        let last = #"{"sku":"B2","discount":5}"#
        let order = SampleRecord(
            withDefaults: #"{"items":[\#(unset)\#(last)]}"#, withoutDefaults: #"{"items":[\#(omitted)\#(last)]}"#)
        #expect(try order.verdict(of: "items.exists(item, has(item.discount) && item.sku == 'B2')") == .match)
        #expect(try order.verdict(of: "items.exists(item, has(item.discount) && item.sku == 'A7')") == .mismatch)
    }

    @Test func usesAnIndexThatHasItsDefaultValue() throws {
        let order = SampleRecord(
            withDefaults: #"{"index":0,"items":[{"sku":"A7"}]}"#, withoutDefaults: #"{"items":[{"sku":"A7"}]}"#)
        #expect(try order.verdict(of: "has(items[index].sku) && !has(index)") == .match)
    }
}

@Suite struct EvaluationTests {
    private let order = SampleRecord(
        key: "42",
        value: #"""
            { "id": 9007199254740993, "total": 512.50, "status": "Failed", "note": null, "paid": false, "big": "12345678901234",
              "skipped": {"text": "} ] \" {", "list": [[], {}]}, "user-id": -7, "small": 1e-3, "이름": "안",
              "created": "2025-12-31T23:30:00Z", "tags": ["new", "gift"],
              "items": [{"sku": "A7", "count": 2}, {"sku": "B1", "count": 0, "parts": [1, 2]}] }
            """#,
        headers: ["source": "app", "attempt": "4", "source": "web"])

    @Test(arguments: [
        "total > 500", "total>500", "value.total == 512.5", "record.value.total <= 512.5", "500 < total",
        "id == 9007199254740993", "id != 9007199254740992", "big == 12345678901234", "value['user-id'] == -7",
        "small < 0.01", #"status == "Failed""#, "status != 'failed'", "status != 5", "status > 'E'", "note == null",
        "paid == false", "!paid", "not paid", "not total > 600", "NOT (total > 600 OR paid)", "이름 == '안'",
        "paid && paid || true", "true || paid && paid", "missing > 1 || total > 1", "!(missing > 1 && total < 1)",
        "status.lowerAscii() == 'failed'", "status.upperAscii().contains('AIL')", "status.startsWith('Fa')",
        "status.endsWith('led')", "status.matches('(?i)^FAILED$')", "matches(status, 'ai')", #"big.matches(r"^\d+$")"#,
        #"big.matches("^\\d+$")"#, "value.contains('gift')", "valueAsText.startsWith('{')", "tags.contains('gift')",
        "'gift' in tags", "'total' in value", "status in ['x', 'Failed']", "partition in [1, 2]", "tags[1] == 'gift'",
        "items[0].sku == 'A7'", "items[size(items) - 1].count == 0", "items.exists(i, i.sku == 'B1' && i.count == 0)",
        "items.all(i, has(i.sku))", "items.exists(i, i.parts.exists(p, p == 2 && i.count == 0))",
        "status not in ['paid']", "items.exists(key, key.count == 2)", "has(note)", "has(value.items[1].parts)",
        "!has(value.a.b)",
        "size(이름) == 1", "tags.size() == 2", "key == 42", "key == '42'", "int(key) % 5 == 2", "int(total) == 512",
        "double(key) / 8 == 5.25", "string(partition) == '2'", "1 + 2 * 3 == 7", "7 - 2 - 1 == 4", "-offset == -17",
        "headers.source == 'web'", "headers['attempt'] > 3", "'attempt' in headers", "!has(headers.trace)",
        "headers.exists(name, name.startsWith('att'))", "record.timestampMs == now - 60000",
        "timestamp > now - duration('1m500ms')", "timestamp < timestamp('2026-01-01T01:00:00+01:00')",
        "timestamp(created) == now - duration('30m')", "skipped.text == '} ] \" {'", #"status == "F\u0061iled""#,
    ])
    func matches(filter: String) throws { #expect(try order.verdict(of: filter) == .match) }

    @Test(arguments: [
        "total > 512.5", "status == 'failed'", "missing == 1", "missing != 1", "!(missing == 1)", "not missing",
        "tags[2] == 'x'", "items.exists(i, i.sku == 'A7' && i.count == 0)", "items.all(i, i.parts[0] == 1)",
        "tags.contains('gif')", "has(missing)", "headers.source == 'app'", "status in []", "missing not in []",
        "note > 1", "note.a == 1", "status > 5 && paid",
    ])
    func doesNotMatch(filter: String) throws { #expect(try order.verdict(of: filter) == .mismatch) }

    @Test(arguments: [
        ("status > 5", "'>' does not apply to a string and a number"), ("total", "a number is not a condition"),
        ("tags[-1] == 'gift'", "begin at 0"), ("items.sku == 'A7'", "an array has no fields"),
        ("total / 0 > 1", "by zero"), ("id % 0 == 0", "by zero"), ("id * id * id > 0", "too large"),
        ("int(1e40) > 0", "too large"), ("tags == tags", "an array and an array"), ("timestamp(status) > 0", "a time"),
        ("total.matches('5')", "a number"), ("total.startsWith('nowhere in the value')", "a number"),
        ("missing > 1 || status > 5", "'>'"), ("status == now", "a time"), ("id / 2 == 1", "fraction"),
        ("has(status.a)", "a string has no fields"), ("key.a == 1", "not a JSON object"),
        ("timestamp(timestampMs) < now", "milliseconds"),
    ])
    func reportsWhyItCannotJudge(filter: String, reason: String) throws {
        for text in [filter, "not (\(filter))"] {
            let verdict = try order.verdict(of: text)
            let description = if case .error(let error) = verdict { error.description } else { "" }
            #expect(description.contains(reason))
        }
    }

    @Test(arguments: [
        "value.contains('Müller 😀')", "valueAsText.contains('a/b')", "value.matches('M.ller')",
        "value.upperAscii().contains('MüLLER')", "string(user).contains('Müller')", #"value.contains(r'\u00fc')"#,
        #"key.endsWith('ü"')"#, "headers.user.contains('ü')", "!literal.contains('ü')",
    ])
    func findsTextThatJSONHasEscaped(filter: String) throws {
        let value = #"{"user": ["M\u00fcller \ud83d\ude00", "a\/b"], "literal": "\"\\u00fc", "cut": "\ud83d\u00"#
        let record = SampleRecord(key: #""\u00fc""#, value: value, headers: ["user": #"["\u00fc"]"#])
        #expect(try record.verdict(of: filter) == .match)
    }

    @Test(
        arguments: [
            (nil, "value == null && !has(value) && !has(record.valueAsText) && !has(key)"),
            ("[INFO] started", "value.startsWith('[INFO]') && value == '[INFO] started' && size(value) == 14"),
            ("", "value == '' && value.matches('^$') && value.contains('')"),
            ("\u{FEFF} {\"a\": 1}", "a == 1"), ("[[1], [2, 3]]", "value[1][1] == 3"), ("{}", "size(value) == 0"),
            (#"{"\u0061": "caf\u00e9"}"#, "a == 'café'"), (#"{"a": "x\\", "b": 1}"#, "b == 1"),
            (#"{"a": 1, "b": "trunc"#, "a == 1"), (#"{"a": 0.5e1}"#, "a == '5'"),
            (#"{"a": "9", "b": "10", "c": "09"}"#, "a < b && b >= '9.5' && a != c && a < 'x'"),
            (#"{"a": 18446744073709551615}"#, "a > 18446744073709551614 && string(a) == '18446744073709551615'"),
            (#"{"a": "89014103211118510721"}"#, "a != 89014103211118510720 && a % 2 == 1"),
            (#"{"a": "diſputed K"}"#, "a.matches('(?i)disputed k')"),
            (#"{"a": 1234567890123456780}"#, "a / 10 == 123456789012345678 && a / 10 != 123456789012345679"),
            (#"{"a": "2025-12-31T23:00:00.000Z"}"#, "a < now && now - a == duration('1h') && a in [now - 3600000]"),
            (#"{"a": "2026-01-01T00:00:00Z", "b": "2026-01-01T00:00:00.000001Z"}"#, "a < b"),
            (#"{"a": "-1.500s"}"#, "a < duration('0s') && duration(a) == -1500"),
            (#"{"a": 1767225600, "b": {"7": 5.0}}"#, "timestamp(a) == now && string(b[7]) == '5'"),
        ] as [(String?, String)])
    func findsUnusualValues(value: String?, filter: String) throws {
        #expect(try SampleRecord(value: value).verdict(of: filter) == .match)
    }

    @Test(arguments: [#"{"a": 12"#, #"{"b" 1, "a": 12}"#, #"{"a": 12x}"#, #"{"b": [, "a": 12"#])
    func reportsMalformedJSON(value: String) throws {
        #expect(try SampleRecord(value: value).verdict(of: "a == 12") == .error(.malformedJSON))
        #expect(try SampleRecord(value: value).verdict(of: "not has(a)") == .error(.malformedJSON))
    }

    @Test(arguments: [("-5", "value < 0 && valueAsText == '-5'"), (#""a\"b""#, #"value == 'a"b' && size(value) == 3"#)])
    func seesDecodedScalars(json: String, filter: String) throws {
        #expect(try SampleRecord(value: json, isDecoded: true).verdict(of: filter) == .match)
    }

    /// The search for a pattern's literals must let each of these through.
    @Test(arguments: [
        ("colou?r", "color"), ("ab*c", "ac"), ("ab{0,2}c", "ac"), ("ab+c", "abbc"), ("x(long text)?y", "xy"),
        ("long text|b", "b"), ("(a|b)c", "bc"), ("a|", "z"), ("[]|]x", "|x"), ("[[:alpha:]|]x", "ax"),
        (#"\x41b"#, "Ab"),
        (#"\pLx"#, "ax"), (#"a\.?b"#, "ab"), ("a(?i)bc", "aBC"), ("a{b|c}", "c}"), (#"\Qa|b\E"#, "a|b"), ("(?i)é", "É"),
    ])
    func matchesOptionalPartsOfPatterns(pattern: String, text: String) throws {
        #expect(try SampleRecord(value: text).verdict(of: "value.matches(r'\(pattern)')") == .match)
    }

    @Test func aPatternIsNotCostlyForATextWithoutItsLiterals() throws {
        let long = SampleRecord(value: String(repeating: "a", count: 200_000))
        #expect(try long.verdict(of: "value.matches('^lost.*a{900}|gone')") == .mismatch)
    }

    @Test func namesTheFieldsThatNoRecordHad() throws {
        let filter = "status == 'lost' && (totl > 1 || items.exists(i, i.parts[5] == i.sku) || headers['x-y'] == late)"
        let evaluator = FilterEvaluator(try FilterExpression(filter, now: 0), limitsWork: true)
        let other = SampleRecord(value: #"{"late": null}"#)
        withExtendedLifetime([order, other]) { records in
            for record in records { #expect(evaluator.evaluate(record.input) == .mismatch) }
        }
        #expect(evaluator.missingFields == ["value.totl", "value.items[*].parts[5]", #"headers["x-y"]"#])
    }

    @Test func limitsTheWorkForOneRecord() throws {
        let record = SampleRecord(value: "[\((1...40).map(String.init).joined(separator: ","))]")
        let nested = "value.exists(a, value.exists(b, value.exists(c, a + b + c == 120)))"
        #expect(try record.verdict(of: nested) == .error(.tooCostly))
        #expect(try record.verdict(of: nested, limitsWork: false) == .match)
        let long = SampleRecord(value: String(repeating: "a", count: 200_000))
        #expect(try long.verdict(of: "value.matches('a{900}')") == .error(.tooCostly))
        #expect(try long.verdict(of: "value.matches('(?i)^a.*a$')") == .match)
        #expect(try long.verdict(of: "value.matches('^a.{0,30}a')") == .match)
        let longNumber = String(repeating: "7", count: 400)
        #expect(try record.verdict(of: "value.all(a, value.all(b, '\(longNumber)' > 1))") == .error(.tooCostly))
    }
}

@Suite struct SyntaxTests {
    /// The place of each error is between `«` and `»`.
    @Test(arguments: [
        ("«»", "empty"), ("total «=» 5", "=="), ("total >«»", "at the end"), ("'é😀' == a «b»", "operator"),
        ("a == «'open»", "closing quote"), (#"a.matches("«\d»")"#, "raw string"), ("a.«split»('x')", "no function"),
        ("a.matches(«'('»)", "missing closing"), ("a.matches(«b»)", "in quotes"), ("«offset + 1»", "a condition"),
        ("timestamp > «'2026-01-01'»", "timestamp("), ("timestamp(«'noon'») > 1", "a time"), ("a > «15m»", "quotes"),
        ("duration(«'1w'») > 1", "a duration"), ("record.«vaule» == 1", "it has key"), ("has(«1»)", "a field"),
        ("«offset».a == 1", "no fields"), ("(a == 1«»", "')'"), ("a «=~» 'x'", "matches"), ("«$».a == 1", "value.NAME"),
        ("a.exists(«1», b)", "a name"), ("«size»(a, b) > 1", "size(X)"), ("a == 1 and «and» b", "not 'and'"),
        ("a in «'x'»", "a list"), ("«'a'» + 1 > 2", "a number"), ("a == «1e»", "not a number"),
        ("1 < 2 «<» 3", "operator"),
    ])
    func pointsAtTheError(marked: String, message: String) throws {
        let parts = marked.unicodeScalars.split(omittingEmptySubsequences: false) { $0 == "«" || $0 == "»" }
        let error = try #require(throws: FilterError.self) {
            try FilterExpression(parts.map(String.init).joined(), now: 0)
        }
        #expect(error.position == parts[0].count..<parts[0].count + parts[1].count)
        #expect(error.message.contains(message))
    }

    @Test(arguments: [
        (String(repeating: "(", count: 4_000), "deep"), (String(repeating: "!", count: 4_000), "deep"),
        (String(repeating: "not ", count: 1_000), "deep"), (String(repeating: "a[", count: 2_000), "deep"),
        ("a" + String(repeating: ".a", count: 2_000), "deep"), ("1" + String(repeating: "+1", count: 2_000), "deep"),
        (String(repeating: " ", count: 4_097), "longer"), ("a.matches('(\\\\pL{100}){10}')", "memory"),
        (Array(repeating: "a.matches('b')", count: 9).joined(separator: "||"), "at most 8"),
    ])
    func refusesWhatIsTooLarge(filter: String, message: String) throws {
        let error = try #require(throws: FilterError.self) { try FilterExpression(filter, now: 0) }
        #expect(error.message.contains(message))
    }

    @Test func takesLongListsOfConditions() throws {
        let filter = (1...300).map { "a == \($0)" }.joined(separator: " or ")
        #expect(try SampleRecord(value: #"{"a": 300}"#).verdict(of: filter) == .match)
    }
}
