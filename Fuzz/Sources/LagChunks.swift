import MartletBytes

@testable import MartletLagHistory

/// The chunks of a lag history, each with its length in front. They are stored in one ring, which is then read.
enum LagChunks {
    static func run(_ input: inout FuzzInput) {
        var ring = LagRing()
        var newest: LagChunk?
        while !input.isEmpty {
            guard let chunk = decode(input.part()) else { continue }
            require(decode(requireSuccess("encoding a chunk", chunk.encoded)) == chunk, "a chunk changed")
            ring.store(chunk)
            newest = chunk
        }
        guard let newest else { return }
        let (time, overflow) = newest.number.multipliedReportingOverflow(
            by: newest.interval * Int64(LagChunk.slotCount))
        let slot = LagSlot(containing: overflow ? 0 : time, interval: newest.interval)
        let series = ring.series(through: slot, rounds: ring)
        for episode in series.episodes { require(series.lags.contains(episode.peakLag), "a peak is no sample") }
    }

    private static func decode(_ bytes: [UInt8]) -> LagChunk? {
        bytes.withUnsafeBytes { buffer in
            var cursor = ByteCursor(buffer)
            return try? LagChunk(from: &cursor)
        }
    }
}
