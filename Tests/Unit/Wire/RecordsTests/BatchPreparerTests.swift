import MartletBytes
import MartletTestSupport
import Testing

@testable import MartletRecords

@Suite struct BatchPreparerTests {
    private func batch(ofZeros count: Int, _ compression: Compression) throws -> Buffer {
        var options = BatchBuilder.Options()
        options.compression = compression
        return try #require(BatchBuilder.batch(of: [([1], Array(repeating: 0, count: count))], timestamp: 0, options))
    }

    /// What `prepareIfCheap` and `prepare` make of a batch.
    private func prepare(_ batch: Buffer, into target: Compression?, level: Int? = nil)
        -> (cheap: PreparedBatch?, whole: PreparedBatch)
    {
        let preparer = BatchPreparer(rules: VerificationRules(), compression: target, level: level)
        return batch.withUnsafeBytes {
            (
                preparer.prepareIfCheap($0, version: 9, now: 0, CodecScratch()),
                preparer.prepare($0, version: 9, now: 0, CodecScratch())
            )
        }
    }

    @Test(arguments: [Compression.gzip, .snappy, .lz4, .zstd])
    func aBatchThatDecompressesToMuchIsNotCheap(_ compression: Compression) throws {
        for (size, isCheap) in [(1 << 20, true), (5 << 20, false)] {
            let (cheap, whole) = prepare(try batch(ofZeros: size, compression), into: nil)
            #expect((cheap != nil) == isCheap)
            guard case .accepted(_, rebuilt: nil) = whole.outcome else { throw Unexpected(outcome: whole.outcome) }
        }
    }

    @Test(
        arguments: [
            (.gzip, nil, 1_000, true), (.gzip, nil, 100_000, false), (.zstd, 3, 100_000, true),
            (.zstd, 19, 100_000, false), (.lz4, 9, 100_000, true), (.lz4, 17, 100_000, false),
        ] as [(Compression, Int?, Int, Bool)], [Compression.none, .snappy])
    func slowCompressionIsCheapOnlyForSmallBatches(
        _ row: (target: Compression, level: Int?, size: Int, isCheap: Bool), from source: Compression
    ) throws {
        let (cheap, whole) = prepare(try batch(ofZeros: row.size, source), into: row.target, level: row.level)
        #expect((cheap != nil) == row.isCheap)
        guard case .accepted(let facts, let rebuilt?) = whole.outcome else { throw Unexpected(outcome: whole.outcome) }
        #expect(facts.header.attributes.compression == row.target)
        #expect(facts.header.totalSize == rebuilt.count)
    }

    @Test func aBatchThatIsTooLargeInTheTopicsCodecIsNotKept() throws {
        let whole = prepare(try batch(ofZeros: 2 << 20, .zstd), into: Compression.none).whole
        guard case .rejected(let rejection) = whole.outcome else { throw Unexpected(outcome: whole.outcome) }
        #expect(rejection.reason == .messageTooLarge)
    }

    private struct Unexpected: Error {
        let outcome: PreparedBatch.Outcome
    }
}
