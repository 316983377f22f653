import Foundation
import MartletSchemaCore
import MartletTextFormats
import Testing

@testable import MartletProtobufSchemas

struct PayloadTests {
    static let text = """
        import "google/protobuf/timestamp.proto";
        message M {
          int64 big_number = 1; string text = 2; M inner = 3; repeated sint32 deltas = 4; repeated fixed32 sums = 5;
          map<string, double> prices = 6; bytes raw = 7; google.protobuf.Timestamp at = 12;
        }
        """
    static let json = """
        {"big_number":"-9007199254740993","text":"가","inner":{"deltas":[-1,300]},"sums":[7],\
        "prices":{"a":1.5,"b":"NaN"},"raw":"/w==","at":"2020-01-02T03:04:05Z"}
        """

    @Test(
        arguments: [
            ("", nil), ("08 96 01 08 01", nil), ("20 01 22 03 01 80 01 22 00", nil), ("3a 01 ff", nil),
            ("78 01 7a 01 ff 7d 00 00 00 00 7b 0a 00 7c", nil),
            ("08 80", "M.big_number: the data ends where a varint should go on"),
            ("08 80 80 80 80 80 80 80 80 80 80 01", "M.big_number: a varint is longer than 10 bytes"),
            ("0a 00", "M.big_number: expected a varint (int64), found a length-delimited value"),
            ("1a 03 12 01 ff", "M.inner.text: the string is not UTF-8"),
            ("32 05 0a 03 ed a0 80", "M.prices.key: the string is not UTF-8"),
            ("1a 02 12 01 41", "M.inner.text: expected 1 bytes, found 0"),
            ("2a 05 00 00 00 00 00", "M.sums: expected 4 bytes, found 1"),
            ("12 ff ff ff ff ff ff ff ff ff 01", "M.text: a tag or length exceeds 32 bits"),
            ("60 01", "M.at: expected a length-delimited value (message), found a varint"),
            ("00", "M: 0 is not a field number"), ("0f", "M: 7 is not a wire type"),
            ("7b", "M: a group has no end"), ("7b 74", "M: group 14 ends but has not begun"),
        ] as [(String, String?)])
    func wireFormatIsChecked(payload: String, problem: String?) throws {
        #expect(try schema(Self.text).problem(with: bytes(payload)) == problem)
    }

    @Test func fieldsAreWrittenAsASerializerWritesThem() throws {
        let parsed = try schema("message M { int32 a = 1; int32 b = 2; repeated int32 c = 3; }")
        #expect(try parsed.encode(#"{"c":[1,2],"b":0,"a":1}"#) == bytes("08 01 1a 02 01 02"))
    }

    @Test func aRoundTripTellsOtherBytesFromOtherValues() throws {
        let parsed = try schema(
            """
            import "google/protobuf/field_mask.proto"; import "google/protobuf/struct.proto";
            message M {
              int32 n = 1; map<int32, int32> pairs = 2; M inner = 3;
              google.protobuf.FieldMask mask = 4; google.protobuf.Value value = 5;
            }
            """)
        func roundTrip(_ payload: String) throws -> RoundTrip {
            let value = try parsed.decode(bytes(payload))
            return bytes(payload).withUnsafeBytes { parsed.roundTrip(of: $0, decodedAs: value, messageIndexes: [0]) }
        }
        #expect(try roundTrip("08 01 1a 00") == .sameBytes)
        #expect(try roundTrip("1a 00 08 00") == .sameValue)
        #expect(try roundTrip("12 04 08 02 10 01 12 04 08 01 10 01") == .sameValue)
        #expect(try roundTrip("1a 02 78 01") == .lossy, "an unknown field")
        #expect(try roundTrip("22 05 0a 03 61 5f 31") == .lossy, "the path a_1")
        #expect(try roundTrip("2a 09 11 00 00 00 00 00 00 f8 7f") == .lossy, "NaN")
    }

    @Test func fieldsWithSimilarNamesAreConverted() throws {
        let parsed = try schema("message M { int32 username = 1; int32 user_name = 2; }")
        #expect(try parsed.decode(bytes("08 01 10 02")).description == #"{"username":1,"user_name":2}"#)
        #expect(try parsed.encode(#"{"username":1,"user_name":2}"#) == bytes("08 01 10 02"))
        #expect(try parsed.encode(#"{"userName":2}"#) == bytes("10 02"))
    }

    @Test(arguments: [
        ("type.googleapis.com/google.protobuf.Duration", "08 01", #""value":"1s""#),
        ("example.com/types/M", "0a 01 78", #""id":"x""#),
        ("type.googleapis.com/shop.Unknown", "08 01 ff", #""value":"CAH/""#),
        ("a/M", "12 08 0a 03 61 2f 55 12 01 ff", #""body":[{"@type":"a/U","value":"/w=="}]"#),
    ])
    func anAnyIsShownWhateverItsType(url: String, value: String, members: String) throws {
        let parsed = try schema(
            "import 'google/protobuf/any.proto'; message M { string id = 1; repeated google.protobuf.Any body = 2; }")
        func field(_ tag: UInt8, _ content: [UInt8]) -> [UInt8] { [tag, UInt8(content.count)] + content }
        let payload = field(0x0a, [0x65]) + field(0x12, field(0x0a, Array(url.utf8)) + field(0x12, bytes(value)))
        let json = #"{"id":"e","body":[{"@type":"\#(url)",\#(members)}]}"#
        #expect(try parsed.decode(payload).description == json)
        #expect(try parsed.encode(json) == payload)
    }

    @Test func groupsAreValidatedButNotConverted() throws {
        let parsed = try schema("message M { optional group G = 1 { required string a = 2; } }", syntax: 2)
        #expect(parsed.problem(with: bytes("0b 12 01 ff 0c")) == nil)
        #expect(parsed.problem(with: bytes("0b 0c")) == "M.g: the required field a is missing")
        #expect(parsed.problem(with: [], at: [0, 0]) == "M.G: the required field a is missing")
        #expect(parsed.problem(with: [], at: [1]) == "the schema has no message with the indexes [1]")
        #expect(throws: PayloadError.self) { try parsed.decode(bytes("0b 12 00 0c")) }
        #expect(throws: PayloadError.self) { try parsed.encode(#"{"g":{"a":""}}"#) }
    }

    @Test(arguments: [nil, 1, 64, 65, 70]) func eachRequiredFieldCountsOnce(missing: Int?) throws {
        let parsed = try schema("message M { \((1...70).map { "required bool f\($0) = \($0);" }.joined()) }", syntax: 2)
        var payload: [UInt8] = []
        for number in 1...70 where number != missing {
            payload.appendVarint(number << 3)
            payload.append(1)
        }
        #expect(parsed.problem(with: payload + payload) == missing.map { "M: the required field f\($0) is missing" })
    }

    @Test(arguments: [100, 101]) func depthIsLimited(depth: Int) throws {
        let messages = (0..<depth).reduce([UInt8]()) { inner, _ in
            var head: [UInt8] = [0x1a]
            head.appendVarint(inner.count)
            return head + inner
        }
        let groups = [UInt8](repeating: 0x7b, count: depth) + [UInt8](repeating: 0x7c, count: depth)
        for payload in [messages, groups] {
            let problem = try schema(Self.text).problem(with: payload)
            #expect(problem?.hasSuffix("nested more than 100 deep") == (depth > 100 ? true : nil))
        }
    }

    @Test func jsonGoesThereAndBack() throws {
        let parsed = try schema(Self.text)
        #expect(try parsed.decode(parsed.encode(Self.json)).description == Self.json)
        #expect(try parsed.encode(#"{"bigNumber":150}"#) == bytes("08 96 01"))
        #expect(
            try parsed.decode(bytes("20 01 08 01 20 02 08 02")).description == #"{"big_number":"2","deltas":[-1,1]}"#)
        #expect(try parsed.decode([]) == .object([]))
        #expect(throws: PayloadError("M: (inner.text): invalid value 1 for type TYPE_STRING")) {
            try parsed.encode(#"{"inner":{"text":1}}"#)
        }
    }
}

struct MutationTests {
    private var state: UInt64 = 1

    private mutating func number(below limit: Int) -> Int {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return Int(state >> 33) % limit
    }

    private mutating func mutated(_ original: [UInt8]) -> [UInt8] {
        var bytes = original
        let place = number(below: bytes.count)
        switch number(below: 4) {
        case 0: bytes.remove(at: place)
        case 1: bytes.insert(bytes[number(below: bytes.count)], at: place)
        default: bytes[place] ^= 1 << number(below: 8)
        }
        return bytes
    }

    @Test mutating func payloadsThatPassAreParsedByTheLibrary() throws {
        let parsed = try schema(PayloadTests.text)
        let original = try parsed.encode(PayloadTests.json)
        let valid = (0..<5000).map { _ in mutated(mutated(original)) }.filter { parsed.problem(with: $0) == nil }
        #expect((100..<4000).contains(valid.count))
        for payload in valid {
            // JSON has no form for a time after the year 9999.
            do { _ = try parsed.decode(payload) } catch { #expect("\(error)".contains("Timestamp"), "\(payload)") }
        }
    }

    @Test mutating func schemasAreRefusedWithAReasonOrKeepTheirText() throws {
        let source = try table("defaults.proto")
        let original = try ProtobufSchema(source, dependencies: [])
        var accepted = 0
        for round in 0..<120 {
            let text =
                round % 2 == 0
                ? String(decoding: mutated(Array(source.utf8)), as: UTF8.self)
                : Base64.encode(mutated(original.serializedDescriptor))
            switch Result(catching: { try ProtobufSchema(text, dependencies: []) }) {
            case .failure(let error):
                #expect(!"\(error)".contains("the Protobuf parser"))
            case .success(let parsed):
                accepted += 1
                let again = try ProtobufSchema(parsed.normalizedText, dependencies: [])
                #expect(again.normalizedText == parsed.normalizedText)
                #expect(again.incompatibilities(withWriter: original) == parsed.incompatibilities(withWriter: original))
            }
        }
        #expect(accepted >= 10)
    }

    @Test mutating func damagedResponsesOfTheParserDoNotTrap() throws {
        let original = try ProtobufSchema(table("groups.proto"), dependencies: []).serializedDescriptor
        let models = (0..<1000).compactMap { _ in
            mutated(original).withUnsafeBytes { try? ModelBuilder.model(of: [$0]) }
        }
        let differing = zip(models, models.dropFirst()).count {
            !Comparison(reader: $0, writer: $1).incompatibilities().isEmpty
        }
        #expect(differing > 0)
    }
}
