import MartletAvroSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

private let decimal = "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}"
private let date = "{'type':'int','logicalType':'date'}"
private let timestamp = "{'type':'long','logicalType':'timestamp-millis'}"
private let nanoseconds = "{'type':'long','logicalType':'timestamp-nanos'}"

struct PayloadTests {
    @Test func payloadsAreThoseOfFastavro() throws {
        for row in try table("payloads") {
            let (schema, payload, value) = (try row.schema("schema"), row.payload, try #require(row["value"]))
            try schema.validate(payload)
            #expect(try schema.decode(payload) == value, "\(row)")
            #expect(try schema.encode(value) == payload, "\(row)")
            for damaged in payload.indices.map({ Array(payload[..<$0]) }) + [payload + [0]] {
                #expect(throws: PayloadError.self) { try schema.validate(damaged) }
                #expect(throws: PayloadError.self) { try schema.decode(damaged) }
            }
        }
    }

    @Test(arguments: [(scale: 0, text: "1e200"), (scale: 1_000, text: "0")])
    func longDecimalsCountForTheLimitOfDecoding(scale: Int, text: String) throws {
        let decimals = try schema(array("{'type':'bytes','logicalType':'decimal','precision':1000,'scale':\(scale)}"))
        let payload = try decimals.encode(.array(Array(repeating: .string(text), count: 10)), messageIndexes: [])
        func isDecoded(within steps: Int) -> Bool {
            payload.withUnsafeBytes { (try? decimals.decode($0, within: steps, namingBranches: true)) != nil }
        }
        #expect(isDecoded(within: 10_000))
        #expect(!isDecoded(within: 100))
    }

    @Test func longDecimalsCountForTheLimitOfEncoding() throws {
        let decimals = try schema(
            array("{'type':'fixed','name':'F','size':512,'logicalType':'decimal','precision':1000}"))
        func isEncoded(count: Int) -> Bool {
            (try? decimals.encode(.array(Array(repeating: .string("1"), count: count)), messageIndexes: [])) != nil
        }
        #expect(isEncoded(count: 100))
        #expect(!isEncoded(count: 1_000))
    }

    @Test func bytesAloneHaveNoLength() throws {
        let bytes = try schema("'bytes'")
        try bytes.validate([0x78])
        #expect(try bytes.decode([0x78]) == .string("x"))
        #expect(try bytes.encode(.string("x")) == [0x78])
        #expect(try schema(record("R", "'bytes'")).encode(json("{'f0':'x'}")) == [2, 0x78])
        #expect(try schema(decimal).encode(json("-1.28")) == [0x80])
    }

    @Test func itemsMayComeInSeveralBlocks() throws {
        let (list, payload) = (try schema(array("'int'")), [3, 4, 2, 4, 2, 6, 0] as [UInt8])
        try list.validate(payload)
        #expect(try list.decode(payload) == json("[1,2,3]"))
    }

    @Test(
        arguments: [
            ("'boolean'", [2], "expected 0 or 1 for a boolean, found 2"),
            ("'int'", [128, 128, 128, 128, 16], "an int has more than 32 bits"),
            ("'long'", [128, 128, 128, 128, 128, 128, 128, 128, 128, 2], "a number has more than 64 bits"),
            ("'string'", [2, 255], "a string is not UTF-8"), ("'string'", [1], "expected a length, found -1"),
            ("['null','int']", [4], "expected the index of one of 2 branches, found 2"),
            (array("'int'"), [1, 0, 2], "a block of items has the wrong size"),
        ] as [(String, [UInt8], String)])
    func damageIsLocated(type: String, bytes: [UInt8], problem: String) throws {
        let (schema, payload) = (try schema(record("R", "'int'", type)), [0] + bytes)
        #expect(throws: PayloadError("at byte \(payload.count) in the field f1: \(problem)")) {
            try schema.validate(payload)
        }
        #expect(throws: PayloadError("R.f1: \(problem)")) { try schema.decode(payload) }
    }

    @Test(arguments: [
        (decimal, "1.5", "'1.50'"), (decimal, "'-1200e-2'", "'-12.00'"), (decimal, "-0", "'0.00'"),
        (date, "1", "'1970-01-02'"), (timestamp, "-1", "'1969-12-31T23:59:59.999Z'"),
        (timestamp, "'2024-03-01 08:00:00.5+09:00'", "'2024-02-29T23:00:00.500Z'"),
        (nanoseconds, "1", "'1970-01-01T00:00:00.000000001Z'"), ("['null','int']", "{'int':1}", "1"),
        (
            "{'type':'string','logicalType':'uuid'}", "'123e4567e89b12d3a456426614174000'",
            "'123e4567e89b12d3a456426614174000'"
        ),
        ("['double','long']", "9007199254740993", "9007199254740993"),
        (record("R", "\(decimal),'default':'1'", "['null','int'],'default':2"), "{}", "{'f0':'0.49','f1':2}"),
    ])
    func otherNotationsAreTaken(type: String, given: String, shown: String) throws {
        #expect(try schema(type).decode(schema(type).encode(json(given))) == json(shown))
    }

    @Test(arguments: [
        (decimal, "1.234"), (decimal, "100"), (decimal, "''"), (date, "'2023-02-29'"), (date, "'2023-00-01'"),
        (timestamp, "'2024-01-01T00:00:00'"), (timestamp, "'2024-01-01T00:00:00.0001Z'"),
        (nanoseconds, "'2300-01-01T00:00:00Z'"), ("'int'", "2147483648"), ("'long'", "1.5"), ("'float'", "1e39"),
        ("'bytes'", "'€'"), ("{'type':'fixed','name':'F','size':2}", "'a'"), ("['int','string']", "null"),
        ("{'type':'string','logicalType':'uuid'}", "'x'"), (record("R", "'int','default':null"), "{}"),
        (record("R", "\(decimal),'default':'3.14'"), "{}"),
        (record("R", "[\(decimal),'string'],'default':'3.14'"), "{}"),
    ])
    func valuesThatDoNotFitAreRefused(type: String, value: String) {
        #expect(throws: PayloadError.self) { try schema(type).encode(json(value)) }
    }

    @Test func aRoundTripTellsOtherBytesFromOtherValues() throws {
        func roundTrip(_ type: String, _ payload: [UInt8]) throws -> RoundTrip {
            let parsed = try schema(record("R", type))
            let value = try parsed.decode(payload)
            return payload.withUnsafeBytes { parsed.roundTrip(of: $0, decodedAs: value, messageIndexes: []) }
        }
        #expect(try roundTrip(array("'int'"), [4, 2, 4, 0]) == .sameBytes)
        #expect(try roundTrip(array("'int'"), [2, 2, 2, 4, 0]) == .sameValue)
        #expect(try roundTrip(decimal, [4, 0, 1]) == .sameValue)
        #expect(try roundTrip(decimal, [6, 1, 0, 0]) == .lossy)
        // The string is no UUID, so its wrapper is taken for the map.
        let uuidOrMap = "[{'type':'string','logicalType':'uuid'},{'type':'map','values':'string'}]"
        #expect(try roundTrip(uuidOrMap, [0, 2, 120]) == .lossy)
    }

    @Test(arguments: [
        ("{'f0':'1'}", "R.f0[1].f0: expected a whole number of 32 bits, found '1'"),
        ("{}", "R.f0[1].f0: the field is missing and has no default"),
        ("{'f0':1,'g':2}", "R.f0[1]: there is no field 'g'; the record has f0"),
    ])
    func mistakesAreLocated(item: String, message: String) throws {
        let schema = try schema(record("R", array("['null',\(record("S", "'int'"))]")))
        #expect(throws: PayloadError(quoted(message))) { try schema.encode(json("{'f0':[null,\(item)]}")) }
    }
}
