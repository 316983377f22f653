import MartletAvroSchemas
import MartletBytes
import MartletSchemaCore
import MartletTextFormats
import Testing

struct LimitTests {
    @Test func itemsWithoutBytesAreCounted() throws {
        let list = try schema(array(record("R", "'null'")))
        let most = try schema("'long'").encode(.integer(100_000))
        try list.validate(most + [0])
        #expect(throws: PayloadError.self) { try list.validate(most + [2, 0]) }
        #expect(throws: PayloadError.self) { try schema(array("'null'")).decode(most + [2, 0]) }
    }

    @Test func payloadsHaveAGreatestDepth() throws {
        let list = try schema(record("R", "['null','R']"))
        func payload(links: Int) -> [UInt8] { repeatElement(2, count: links) + [0] }
        #expect(try list.encode(list.decode(payload(links: 126))) == payload(links: 126))
        #expect(throws: PayloadError.self) { try list.decode(payload(links: 127)) }
        try list.validate(payload(links: 1998))
        #expect(throws: PayloadError.self) { try list.validate(payload(links: 1999)) }
    }

    /// Following each of the 2^20 ways to the innermost record would exceed the budget.
    @Test func aPairOfTypesIsComparedOnce() throws {
        let shared = try schema((1...20).reduce(record("R0", "'int'")) { record("R\($1)", $0, "'R\($1 - 1)'") })
        #expect(shared.incompatibilities(withWriter: shared).isEmpty)
    }

    @Test func namesHaveAGreatestLength() throws {
        _ = try schema(record(String(repeating: "a", count: 1024)))
        #expect(throws: SchemaError.self) { try schema(record(String(repeating: "a", count: 1025))) }
    }

    @Test func laterDefinitionsDoNotMakeTheTextTooDeep() throws {
        func chain(_ count: Int) -> String {
            union((0..<count).map { record("R\($0)", "'R\($0 + 1)'") } + [record("R\(count)")])
        }
        _ = try schema(schema(chain(84)).canonicalText)
        #expect(throws: SchemaError.self) { try schema(chain(85)) }
    }

    @Test func atMostAHundredReasonsAreGiven() throws {
        let events = try schema(union((0..<150).map { record("R\($0)") }))
        #expect(try schema("'int'").incompatibilities(withWriter: events).count == 100)
    }

    /// Comparing each branch with every other would exceed the budget.
    @Test func largeUnionsAreMatchedByName() throws {
        let events = try schema(union((0..<1000).map { record("R\($0)") }))
        #expect(events.incompatibilities(withWriter: events).isEmpty)
    }

    @Test func aComparisonThatGoesTooDeepIsARefusal() throws {
        func ring(_ count: Int) throws -> AvroSchema {
            try schema((0..<count).reversed().reduce("'n0.R'") { record("n\($1).R", array($0)) })
        }
        #expect(try ring(15).incompatibilities(withWriter: ring(16)).isEmpty)
        #expect(try ring(16).incompatibilities(withWriter: ring(17)).map(\.rule) == ["SCHEMAS_TOO_COMPLEX"])
    }

    @Test func mutatedSchemasAreRefusedOrStable() throws {
        var generator = SeededGenerator(seed: 1)
        let texts = try table("texts").compactMap { $0["canonical"]?.stringValue }
        var previous = try schema("'int'")
        var taken = 0
        for text in repeatElement(texts, count: 10).joined() {
            let mutant = String(decoding: mutated(Array(text.utf8), &generator), as: UTF8.self)
            guard let schema = try? AvroSchema(mutant, dependencies: []) else { continue }
            #expect(try AvroSchema(schema.canonicalText, dependencies: []).canonicalText == schema.canonicalText)
            #expect(try AvroSchema(schema.normalizedText, dependencies: []).normalizedText == schema.normalizedText)
            try? schema.validateAsNew()
            _ = schema.incompatibilities(withWriter: previous)
            if let payload = try? schema.encode(.object([])) { try schema.validate(payload) }
            (previous, taken) = (schema, taken + 1)
        }
        #expect(taken > 100)
    }

    @Test func mutatedPayloadsAreValidExactlyIfTheyDecode() throws {
        var generator = SeededGenerator(seed: 2)
        for row in try table("payloads") {
            let (schema, text) = (try row.schema("schema"), try #require(row["value"]).serialized)
            for _ in 0..<40 {
                let payload = mutated(row.payload, &generator)
                let value = try? schema.decode(payload)
                #expect(((try? schema.validate(payload)) != nil) == (value != nil), "\(row) \(payload)")
                if let value, let again = try? schema.encode(value) { #expect(try schema.decode(again) == value) }
                if let other = try? schema.encode(JSON(mutated(text, &generator))) { try schema.validate(other) }
            }
        }
    }

    /// Replaces a few bytes by a random one, or by a few from elsewhere.
    private func mutated(_ bytes: [UInt8], _ generator: inout SeededGenerator) -> [UInt8] {
        func range() -> Range<Int> {
            let start = Int.random(in: 0...bytes.count, using: &generator)
            return start..<min(bytes.count, start + Int.random(in: 0...2, using: &generator))
        }
        var mutant = bytes
        let new = generator.chance(0.5) ? [UInt8.random(in: 0...255, using: &generator)] : bytes[range()]
        mutant.replaceSubrange(range(), with: new)
        return mutant
    }
}
