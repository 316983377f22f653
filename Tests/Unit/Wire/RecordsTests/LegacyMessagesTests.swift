import MartletBytes
import MartletRecords
import Testing

/// Messages as another library writes them are mirrored in `Tests/Acceptance/mirrors/test_mirrors_sources.py`.
struct LegacyMessagesTests {
    private let scratch = CodecScratch()

    private func big(_ number: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: number.bigEndian) { Array($0) }
    }

    /// An entry with the right length and checksum for whatever follows the checksum.
    private func entry(at offset: Int64, _ content: [UInt8]) -> [UInt8] {
        var checksum = UInt32.max
        for byte in content {
            checksum ^= UInt32(byte)
            for _ in 0..<8 { checksum = checksum >> 1 ^ (checksum & 1 == 1 ? 0xEDB8_8320 : 0) }
        }
        return big(offset) + big(Int32(content.count + 4)) + big(~checksum) + content
    }

    private func content(attributes: UInt8 = 0, time: Int64, value: [UInt8]) -> [UInt8] {
        [1, attributes] + big(time) + big(Int32(-1)) + big(Int32(value.count)) + value
    }

    /// The content of a gzip message with the log's time, around `inner`.
    private func packed(_ inner: [UInt8]) -> [UInt8] {
        var writer = ByteWriter()
        inner.withUnsafeBytes { scratch.compress($0, .gzip, level: 1, into: &writer) }
        return content(attributes: 0b1001, time: 77, value: writer.bytes)
    }

    private func upgrade(_ bytes: [UInt8]) throws -> [RecordBatchHeader]? {
        let upgraded = try bytes.withUnsafeBytes { try LegacyMessages.upgrade($0, scratch: scratch, limit: 1 << 16) }
        return upgraded?.withUnsafeBytes { bytes in
            var (batches, headers) = (RecordBatches(bytes), [RecordBatchHeader]())
            while let batch = try? batches.next(), batch.isChecksumValid { headers.append(batch.header) }
            return headers
        }
    }

    @Test func aSetKeepsItsOffsetsAndTheTimeOfTheLog() throws {
        let inner = entry(at: 0, content(time: 1, value: [1])) + entry(at: 4, content(time: 2, value: [2]))
        let single = entry(at: 105, content(time: 3, value: []))
        let headers = try #require(try upgrade(entry(at: 104, packed(inner)) + single + single.dropLast()))
        #expect(headers.map { [$0.baseOffset, $0.lastOffset, $0.maxTimestamp] } == [[100, 104, 77], [105, 105, 3]])
        #expect(headers.map(\.attributes.timestampType) == [.logAppendTime, .createTime])
    }

    @Test func aWrongChecksumIsAnError() {
        var bytes = entry(at: 9, content(time: 1, value: [1]))
        bytes[bytes.count - 1] ^= 1
        #expect(throws: DamagedLegacyMessage.self) { try upgrade(bytes) }
    }

    @Test func changedMessagesGiveWholeBatchesOrAnError() {
        var random = SeededGenerator(seed: 19)
        func changed(_ bytes: [UInt8]) -> [UInt8] {
            var bytes = bytes
            if Bool.random(using: &random) {
                bytes[.random(in: bytes.indices, using: &random)] = .random(in: 0...255, using: &random)
            }
            return bytes
        }
        let offsets: [Int64] = [.min, -1, 0, 1, 7, 1 << 31, .max]
        var accepted = 0
        for _ in 0..<3_000 {
            let inner = (0..<2).flatMap { _ in
                entry(at: offsets.randomElement(using: &random) ?? 0, changed(content(time: .max, value: [1])))
            }
            let outer = entry(at: offsets.randomElement(using: &random) ?? 0, changed(packed(inner)))
            guard let headers = try? upgrade(outer) else { continue }
            #expect(headers.count == 1)
            accepted += 1
        }
        #expect(accepted > 0)
    }
}
