import MartletBytes
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import Testing

/// The batch with the offsets 2 to 4 is damaged, and the value of its last record is a batch.
struct InnerBatchTests {
    private static let intact: [ClosedRange<Int64>] = [0...1, 5...6, 7...8]

    private func inner(at offset: UInt8) -> [UInt8] {
        var bytes = Batch(count: 1).bytes
        bytes[7] = offset
        bytes.replaceSubrange(12..<16, with: [0, 0, 0, 0])
        return bytes
    }

    /// - Parameter damage: changes the bytes from the outer batch to the end of the file.
    private func served(value: [UInt8], isClean: Bool, damage: (inout [UInt8]) -> Void) throws -> [ClosedRange<Int64>] {
        let harness = try LogHarness(SimulatedFileSystem(), "/t-0")
        var outer = BatchBuilder()
        let padding = [UInt8](repeating: 7, count: 300)
        for value in [padding, padding, value] {
            _ = outer.append(timestamp: 1_700_000_000_000, key: nil, value: value)
        }
        let first = Batch(count: 2).bytes
        for batch in [first, outer.finish().all.bytes, first, first] { try harness.append(batch) }
        _ = try harness.log.close()?.perform()
        let bytes = try harness.content(firstLog)
        var rest = Array(bytes[first.count...])
        damage(&rest)
        try harness.replace(firstLog, with: Array(bytes[..<first.count]) + rest)
        try harness.reopen(cleanly: isClean, closing: false, recoveryPoint: 9)
        return try harness.served().batches
    }

    /// The record's count of headers completes the inner batch, which thus ends where the outer one does.
    @Test(arguments: [true, false]) func aFlippedBitCostsOnlyTheOuterBatch(isClean: Bool) throws {
        let value = Array(inner(at: 4).dropLast())
        for bit in 0..<(8 * RecordBatchHeader.size) {
            let batches = try served(value: value, isClean: isClean) { $0[bit / 8] ^= 1 << (bit % 8) }
            #expect(batches == Self.intact, "bit \(bit)")
        }
    }

    @Test(arguments: [true, false], [0, 0xA5] as [UInt8])
    func aLostSectorCostsOnlyTheOuterBatch(isClean: Bool, filler: UInt8) throws {
        for offset in UInt8(2)...10 {
            let batches = try served(value: inner(at: offset) + inner(at: offset + 1), isClean: isClean) {
                $0.replaceSubrange(0..<512, with: repeatElement(filler, count: 512))
            }
            #expect(batches == Self.intact, "offset \(offset)")
        }
    }

    @Test(arguments: [true, false]) func anInnerBatchDoesNotHideALostSector(isClean: Bool) throws {
        let batches = try served(value: Array(inner(at: 2).dropLast()), isClean: isClean) {
            $0.replaceSubrange(0..<512, with: repeatElement(0, count: 512))
        }
        #expect(batches == Self.intact)
    }

    @Test func theBatchesBetweenALostSectorAndATornWriteStay() throws {
        let batches = try served(value: inner(at: 3), isClean: false) { bytes in
            bytes.replaceSubrange(0..<512, with: repeatElement(0, count: 512))
            bytes += inner(at: 9).prefix(30)
        }
        #expect(batches == Self.intact)
    }
}
