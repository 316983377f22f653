import Foundation
import MartletClient
import Testing

/// Decoding never drops an entry of a map.
struct MapDecodingTests {
    private enum Size: String, Codable { case large, small }

    private struct Maps: Codable, Equatable {
        var kind: String?
        var byName: [String: Int]?
        var byNumber: [Int: Int]?
        var bySize: [Size: Int]?
        var nested: [[String: [String: Int]]]?
        var wrapped: Wrapped?
    }

    /// The dictionary gets the decoder directly, not through a container.
    private struct Wrapped: Codable, Equatable {
        let counts: [String: Int]

        init(from decoder: any Decoder) throws { counts = try [String: Int](from: decoder) }
    }

    private func decode(_ text: String, decoder: JSONDecoder? = nil) async throws -> Maps {
        let context = SerdeContext(topic: "t", isKey: false)
        return try await Serde.json(Maps.self, decoder: decoder).decode(Array(text.utf8), context: context)
    }

    @Test(arguments: [
        #"{"byName": {"a": 1, "a": 2}}"#,
        #"{"byName": {"\u00e9": 1, "e\u0301": 2}}"#,
        #"{"byNumber": {"1": 1, "01": 2}}"#,
        #"{"byNumber": {"1": 1, "1": 2}}"#,
        #"{"bySize": ["small", 1, "large", 2, "small", 3]}"#,
        #"{"nested": [{}, {"7": {"a": 1, "a": 2}}]}"#,
        #"{"wrapped": {"a": 1, "a": 2}}"#,
    ])
    func equalKeysAreRefused(text: String) async {
        let error = await #expect(throws: KafkaError.self) { try await decode(text) }
        #expect(error?.code == .serialization)
    }

    @Test func theyAreRefusedWhereNamesAreConverted() async throws {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        #expect(try await decode(#"{"by_name": {"a_b": 1, "aB": 2}}"#, decoder: decoder).byName == ["a_b": 1, "aB": 2])
        await #expect(throws: KafkaError.self) { try await decode(#"{"by_name": {"a": 1, "a": 2}}"#, decoder: decoder) }
    }

    @Test func aRepeatedNameOutsideOfTheMapsDoesNotMatter() async throws {
        let text = #"{"kind": "k", "kind": "k", "unread": {"a": 1, "a": 2}, "byName": {"a": 1, "A": 2}}"#
        #expect(try await decode(text) == Maps(kind: "k", byName: ["a": 1, "A": 2]))
    }
}
