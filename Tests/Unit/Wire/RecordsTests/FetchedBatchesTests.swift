import MartletBytes
import MartletRecords
import Testing

@Suite struct FetchedBatchesTests {
    private func batch(at offset: Int64, epoch: Int32) throws -> [UInt8] {
        var builder = BatchBuilder()
        let isTaken = builder.append(timestamp: 1, key: nil, value: Array("value".utf8))
        #expect(isTaken)
        var bytes = builder.finish().all.bytes
        try bytes.withUnsafeMutableBytes {
            try MutableRecordBatchView($0).assign(baseOffset: offset, partitionLeaderEpoch: epoch)
        }
        return bytes
    }

    private func offsets(of field: [UInt8], leaderEpoch: LeaderEpoch = 5) throws -> [Int64] {
        var field = field
        return try field.withUnsafeMutableBytes { bytes in
            var batches = FetchedBatches(bytes, leaderEpoch: leaderEpoch)
            var offsets: [Int64] = []
            while let batch = try batches.next() { offsets.append(batch.header.baseOffset) }
            return offsets
        }
    }

    @Test func anIncompleteBatchEndsTheResponse() throws {
        let field = try batch(at: 3, epoch: 1) + batch(at: 8, epoch: 5)
        #expect(try offsets(of: field) == [3, 8])
        for count in 0..<field.count {
            #expect(try offsets(of: Array(field[..<count])).count == count * 2 / field.count)
        }
    }

    @Test func aBatchOfANewerEpochEndsTheResponse() throws {
        let field = try batch(at: 3, epoch: 1) + batch(at: 4, epoch: 6) + batch(at: 5, epoch: 1)
        #expect(try offsets(of: field) == [3])
    }

    @Test func damageIsNoticed() throws {
        let good = try batch(at: 3, epoch: 1)
        for position in 21..<good.count {
            var bad = try batch(at: 4, epoch: 1)
            bad[position] ^= 0x10
            #expect(throws: FetchedBatchError.wrongChecksum(baseOffset: 4)) { try offsets(of: good + bad) }
        }
        var old = good
        old[16] = 1
        #expect(throws: FetchedBatchError.malformed(.unsupportedMagic(1))) { try offsets(of: old) }
    }
}
