import MartletBytes
import MartletMetadata
import Testing

@testable import MartletEtcdStore

/// What is stored in etcd can be read again, and damaged values are refused.
@Suite struct StoredValueTests {
    private static let records: [MetadataRecord] = [
        .configuration(ConfigurationRecord(resource: .topic("t"), key: "a", value: "1")),
        .producerIds(ProducerIdsRecord(brokerId: NodeID(1), brokerEpoch: BrokerEpoch(2), nextId: 1_000)),
    ]

    private static let entry = StoredEntry(
        id: ProposalID(UUID(high: 1, low: 2)), predecessor: ProposalID(UUID(high: 3, low: 4)), firstOffset: 5,
        controllerEpoch: 6, time: 7, recordCount: 2, content: .records(RecordList.encode(records)))

    @Test func valuesAreReadAsTheyWereWritten() throws {
        let entry = Self.entry
        #expect(try StoredEntry(entry.encoded) == entry)
        #expect(try AppliedEntry(entry.applied.encoded) == entry.applied)
        #expect(entry.applied.position.offset == 6)
        guard case .records(let bytes) = entry.content else { return }
        #expect(try RecordList.decode(bytes) == Self.records)
        let parts = StoredParts(of: bytes, partSize: 10)
        #expect(parts.count == (bytes.count + 9) / 10)
        #expect(parts.matches(bytes) && !parts.matches(bytes.dropLast() + [0]))
        var large = entry
        large.content = .parts(parts)
        #expect(try StoredEntry(large.encoded) == large)
        let snapshot = StoredSnapshot(newest: entry.applied, writer: entry.id, parts: parts)
        #expect(try StoredSnapshot(snapshot.encoded) == snapshot)
    }

    @Test func damagedValuesAreRefused() {
        let whole = Self.entry.encoded
        for count in 0..<58 { #expect(throws: StoredValueError.self) { try StoredEntry(Array(whole.prefix(count))) } }
        #expect(throws: StoredValueError.unknownFormat(9)) { try StoredEntry([9] + whole.dropFirst()) }
        #expect(throws: StoredValueError.self) { try AppliedEntry(Self.entry.applied.encoded + [0]) }
        var generator = SeededGenerator(seed: 1)
        for _ in 0..<5_000 {
            var bytes = whole
            for _ in 0..<3 { bytes[Int.random(in: 1..<bytes.count, using: &generator)] = .random(in: 0...255) }
            if case .records(let records)? = (try? StoredEntry(bytes))?.content { _ = try? RecordList.decode(records) }
            _ = try? StoredSnapshot(bytes)
        }
    }

    @Test func keysAreOrderedAsOffsetsAre() {
        let keys = StoreKeys(prefix: "/martlet/a/")
        #expect(keys.entry(at: 9) < keys.entry(at: 10))
        #expect(keys.entries(from: 0) == EtcdKeys("/martlet/a/log/00000000000000000000", upTo: "/martlet/a/log0"))
        #expect(keys.snapshotEnd(keys.snapshot(endingAt: 12)) == 12)
        let part = keys.snapshotParts(endingAt: 12, writer: .none) + "0"
        #expect(keys.snapshotEnd(part) == nil)
        #expect(keys.snapshot(endingAt: 12) < part && part < keys.snapshot(endingAt: 13))
    }
}
