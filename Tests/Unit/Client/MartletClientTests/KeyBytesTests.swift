import Foundation
import MartletClient
import Testing

/// A key has the same bytes in every process.
struct KeyBytesTests {
    private enum Size: String, Codable { case large, medium, small }

    private enum Choice: Codable, Hashable {
        case any(Set<Int>)
    }

    private struct Basket: Codable, Equatable {
        var itemNames: Set = ["tea", "milk", "rice", "salt", "eggs"]
        var bySize: [Size: Set<Int>] = [.small: [3, 2, 1], .medium: [], .large: [5, 4]]
        var byName: [String: Set<Set<Int>>?] = ["bB": [[2, 1], [4, 3]], "aA": nil]
        var inOrder: [Choice]? = [.any([9, 8, 7]), .any([1])]
    }

    /// It has the types that Foundation treats specially, and no set.
    private struct Plain: Codable, Equatable {
        var date = Date(timeIntervalSince1970: 1.5)
        var dates: [Date?] = [nil, Date(timeIntervalSince1970: 0)]
        var data = Data([1, 255])
        var url = URL(string: "http://localhost/a")
        var decimal = Decimal(string: "19.99")
        var id = UUID(uuidString: "123E4567-E89B-12D3-A456-426614174000")
        var wide = [Int128.min]
        var wider = UInt128.max
        var ratio = Float(0.1)
        var sizes = [Size.small, .large]
        var byNumber = [10: "e\u{301}/", 2: ""]
        var byName = ["aB": Size.small, "Z": .large]
        var nothing: Int?
    }

    private let asKey = SerdeContext(topic: "t", isKey: true)

    private func text<Key: Codable & Sendable>(_ key: Key, encoder: JSONEncoder? = nil) async throws -> String {
        let bytes = try await Serde.json(Key.self, encoder: encoder).encode(key, context: asKey)
        return String(decoding: bytes ?? [], as: UTF8.self)
    }

    @Test func setsAndDictionariesAreSortedAtEveryDepth() async throws {
        let expected = """
            {"byName":{"aA":null,"bB":[[1,2],[3,4]]},"bySize":["large",[4,5],"medium",[],"small",[1,2,3]],\
            "inOrder":[{"any":{"_0":[7,8,9]}},{"any":{"_0":[1]}}],"itemNames":["eggs","milk","rice","salt","tea"]}
            """
        #expect(try await text(Basket()) == expected)
        #expect(try await text(Basket().itemNames) == #"["eggs","milk","rice","salt","tea"]"#)
        #expect(try await Serde.json(Basket.self).decode(Array(expected.utf8), context: asKey) == Basket())
    }

    @Test func theApplicationsEncoderSortsTooAndIsNotChanged() async throws {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        let basket = Basket(bySize: [:], inOrder: nil)
        let expected = """
            {"by_name":{"aA":null,"bB":[[1,2],[3,4]]},"by_size":[],"item_names":["eggs","milk","rice","salt","tea"]}
            """
        #expect(try await text(basket, encoder: encoder) == expected)
        #expect(encoder.outputFormatting.isEmpty)
    }

    @Test(arguments: [false, true]) func aKeyWithoutASetHasFoundationsBytes(isPretty: Bool) async throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = isPretty ? [.sortedKeys, .prettyPrinted] : [.sortedKeys]
        encoder.keyEncodingStrategy = isPretty ? .convertToSnakeCase : .useDefaultKeys
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = isPretty ? .convertFromSnakeCase : .useDefaultKeys
        let expected = try encoder.encode(Plain())
        #expect(Array(try await text(Plain(), encoder: encoder).utf8) == Array(expected))
        #expect(try await Serde.json(Plain.self, decoder: decoder).decode(Array(expected), context: asKey) == Plain())
        #expect(try await text(Int?.none, encoder: encoder) == "null")
    }
}
