import Foundation
import MartletBytes
import MartletKafkaProtocol
import MartletMessageCodecs
import MartletTestSupport
import Testing

/// Bytes that another codec made of every message and version.
@Suite("Bytes of another codec")
struct WireVectorTests {
    private struct Vector: Decodable {
        let message: String
        let version: Int16
        let kind: String
        let bytes: String
    }

    @Test("decode and encode again to the same bytes")
    func vectors() throws {
        let file = "\(ConformanceData.folder)/vectors.jsonl"
        let lines = try String(contentsOfFile: file, encoding: .utf8).split(separator: "\n")
        var expected: [UInt8] = []
        var counts: [String: Int] = [:]
        var versions: [String: Set<Int16>] = [:]
        for line in lines {
            let vector = try JSONDecoder().decode(Vector.self, from: Data(line.utf8))
            if Schemas.omitted.contains(vector.message) { continue }
            let input = bytes(hex: vector.bytes)
            // A line with unknown tags has the values of the line before.
            if vector.kind != "unknown tags" { expected = input }
            let place = "\(vector.message) v\(vector.version) \(vector.kind)"
            let codec = try #require(Codec.all[vector.message], "no \(vector.message)")
            let output = try input.withUnsafeBytes { try codec.reencode($0, vector.version) }
            #expect(output.bytes == expected && output.trailing == 0, "\(place)")
            counts[vector.kind, default: 0] += 1
            versions[vector.message, default: []].insert(vector.version)
        }
        let own =
            ApiKey.allCases.filter(\.isOwn).flatMap { ["\($0.name)Request", "\($0.name)Response"] } + [
                "GroupKindKey", "GroupKindValue", "SharePartitionKey", "SharePartitionValue", "GroupOwnerKey",
                "GroupOwnerValue",
            ]
        let new = Codec.all.keys.filter { Kafka44.newVersion(ofMessage: $0) == 0 }
        #expect(Set(versions.keys) == Set(Codec.all.keys).subtracting(own).subtracting(new))
        for type in allMessages where !own.contains("\(type)") {
            let name = String(describing: type)
            let ofKafka43 = type.versions.filter { $0 != Kafka44.newVersion(ofMessage: name) }
            #expect(versions[name, default: []] == Set(ofKafka43), "\(name)")
        }
        print("\(lines.count) vectors: \(counts)")
    }
}
