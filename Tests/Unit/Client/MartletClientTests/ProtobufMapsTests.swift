import MartletClient
import Testing

@testable import MartletSchemas

struct ProtobufMapsTests {
    private static let schema = """
        syntax = "proto3"; // message Comment {
        package shop.v1;
        import "google/protobuf/struct.proto";
        message Flat { string text = 1 [(note) = { a: "};" }]; repeated Pair pairs = 2; }
        message Pair { string key = 1; }
        /* message Other { */
        message Key {
          enum Kind { NONE = 0; }
          message Inner { map<sint32, bool> signed = 0x1; map<int32, bool> plain = 2; }
          map<string, Inner> by_name = 1;
          oneof choice { v1.Key.Inner inner = 2; google.protobuf.Struct free = 3; }
          repeated Pair pairs = 4;
        }
        """

    private let maps: ProtobufMaps

    init() throws { maps = try #require(ProtobufMaps(schema: Self.schema, messageIndexes: [2])) }

    private func field(_ number: UInt8, _ content: [UInt8]) -> [UInt8] {
        [number << 3 | 2, UInt8(content.count)] + content
    }

    private func entry(_ key: String, _ value: [UInt8] = [], of number: UInt8 = 1) -> [UInt8] {
        field(number, field(1, Array(key.utf8)) + field(2, value))
    }

    @Test func aMessageWithoutMapsIsNotRead() {
        for indexes in [[0], [1], [3], [2, 1]] {
            #expect(ProtobufMaps(schema: Self.schema, messageIndexes: indexes) == nil, "\(indexes)")
        }
        #expect(ProtobufMaps(schema: Self.schema, messageIndexes: [2, 0]) != nil)
    }

    @Test func onlyTheEntriesOfMapsMove() {
        // The keys -2, -1, 0 and 1 in zigzag, and then -1 and 2 in two's complement.
        let signed = [field(1, [8, 3]), field(1, [8, 1]), field(1, []), field(1, [8, 2])]
        let plain = [field(2, [8] + [UInt8](repeating: 255, count: 9) + [1]), field(2, [8, 2])]
        let sorted = Array(signed.joined()) + plain.joined()
        let shuffled = Array(signed.reversed().joined()) + plain.reversed().joined()
        let pairs = entry("z", of: 4) + entry("a", of: 4)
        let message = [entry("b", shuffled), entry("aa"), field(2, shuffled), field(3, entry("y") + entry("x")), pairs]
        let expected = [entry("aa"), entry("b", sorted), field(2, sorted), field(3, entry("x") + entry("y")), pairs]
        #expect(maps.sorted(Array(message.joined())) == Array(expected.joined()))
        #expect(maps.sorted(Array(expected.joined())) == Array(expected.joined()))
    }

    @Test func equalKeysAreRefused() throws {
        try maps.checkKeysDiffer(in: entry("a") + entry("A") + entry("a", of: 4) + entry("a", of: 4))
        let zeroTwice = field(2, field(1, []) + field(1, [8, 0]))
        for message in [entry("a") + entry("a"), entry("\u{E9}") + entry("e\u{301}"), zeroTwice] {
            #expect(throws: KafkaError.self) { try maps.checkKeysDiffer(in: message) }
        }
    }

    @Test func aMessageThatIsCutOffKeepsItsLength() {
        let message = entry("b", field(1, [8, 1]) + [0x0D, 1, 2, 3, 4]) + entry("a")
        for length in message.indices { #expect(maps.sorted(Array(message.prefix(length))).count == length) }
    }
}
