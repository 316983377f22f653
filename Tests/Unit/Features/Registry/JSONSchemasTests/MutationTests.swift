import MartletJSONSchemas
import MartletSchemaCore
import MartletTextFormats
import Testing

struct MutationTests {
    /// xorshift64*
    private struct Generator: RandomNumberGenerator {
        var state: UInt64 = 2020

        mutating func next() -> UInt64 {
            state ^= state >> 12
            state ^= state << 25
            state ^= state >> 27
            return state &* 0x2545_F491_4F6C_DD1D
        }
    }

    private static let rounds = 4000
    private var generator = Generator()

    @Test mutating func mutatedSchemasAreRefusedOrWork() throws {
        let rows = try table("validation")
        let schemas = try rows.compactMap { $0["schema"] } + table("compatibility").compactMap { $0["new"] }
        let values = try rows.flatMap { try $0.elements(of: "valid") + $0.elements(of: "invalid") }
        var accepted = 0
        for round in 0..<Self.rounds {
            let original = pick(schemas)
            let text =
                round.isMultiple(of: 2) ? damage(original.serialized) : graft(pick(schemas), onto: original).serialized
            guard let mutant = try? schema(String(decoding: text, as: UTF8.self)) else { continue }
            accepted += 1
            #expect(try schema(mutant.canonicalText).canonicalText == mutant.canonicalText)
            let normalized = try schema(mutant.normalizedText)
            #expect(normalized.normalizedText == mutant.normalizedText)
            #expect(mutant.rules(brokenBy: normalized) == [], "\(mutant.canonicalText)")
            _ = try mutant.rules(brokenBy: schema(original))
            let payload = pick(values).serialized
            #expect((mutant.refusal(of: payload) == nil) == (normalized.refusal(of: payload) == nil))
        }
        #expect(accepted > Self.rounds / 4)
    }

    @Test mutating func validationReadsPayloadsAsDecodingDoes() throws {
        let original = Array(#" {"a":[-10.5e+3,0,true,false,null,{}],"é\n":"\ud83d\ude00\u00e9\"\/\b\f\r\t한"}"#.utf8)
        let anything = try schema("true")
        for _ in 0..<Self.rounds {
            let payload = damage(original)
            if let value = try? JSON(payload) {
                #expect(try schema(JSON(members: ["const": value])).refusal(of: payload) == nil, "\(value)")
            } else {
                #expect(anything.refusal(of: payload) != nil, "\(payload)")
            }
        }
    }

    private mutating func pick<Items: RandomAccessCollection>(_ items: Items) -> Items.Element
    where Items.Index == Int {
        items[Int.random(in: 0..<items.count, using: &generator)]
    }

    private mutating func damage(_ original: [UInt8]) -> [UInt8] {
        var bytes = original
        let position = pick(bytes.indices)
        switch pick(0..<5) {
        case 0: bytes.remove(at: position)
        case 1: bytes[position] = UInt8(pick(0..<256))
        case 2: bytes.removeSubrange(position...)
        case 3: bytes.insert(pick(original), at: position)
        default:
            bytes.insert(contentsOf: pick(["e99", "-", "0", "\\\\", "(", "{9}", "#", "../", "%"]).utf8, at: position)
        }
        return bytes
    }

    private mutating func graft(_ other: JSON, onto value: JSON) -> JSON {
        if let elements = value.elements { return .array(elements + [other]) }
        guard var members = value.members, !members.isEmpty else { return other }
        if pick(0..<3) == 0 { return .object(members + (other.members ?? [])) }
        let index = pick(members.indices)
        members[index] = JSON.Member(members[index].name, graft(other, onto: members[index].value))
        return .object(members)
    }
}
