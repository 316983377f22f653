public import MartletBytes

/// The chunks of one history, in a ring buffer of about 1.5 kB.
///
/// A chunk is found by its number alone, and nothing is deleted for its age. So a clock that jumps in either direction
/// overwrites only the chunks in which samples are then taken.
public struct LagRing: Sendable {
    /// How many chunks a ring has. A window that begins within a chunk needs one more than its length.
    public static let chunkCount = LagSlot.perHistory / LagChunk.slotCount + 1
    private static let noChunk: Int64 = -1

    /// As in `LagSlot`; 0 while the ring is empty.
    private var interval: Int64 = 0
    /// By position.
    private var chunkNumbers = [Int64](repeating: noChunk, count: chunkCount)
    /// The entries of all chunks, by position.
    private var entries = [LagEntry](repeating: .absent, count: chunkCount * LagChunk.slotCount)
    /// For each topic, a bit for the position of each chunk that has it.
    private var topicPositions: [Name: UInt32] = [:]

    public init() {}

    static func position(ofChunk number: Int64) -> Int { Int(number % Int64(chunkCount)) }

    /// The topics whose lag is in the ring.
    public var topics: [Name] { Array(topicPositions.keys) }

    /// Puts a chunk into its position. One with another interval begins a new history.
    public mutating func store(_ chunk: LagChunk) {
        if chunk.interval != interval, interval != 0 { self = LagRing() }
        interval = chunk.interval
        chunkNumbers[chunk.position] = chunk.number
        entries.replaceSubrange(Self.entryIndices(at: chunk.position), with: chunk.entries)
        let bit = UInt32(1) << chunk.position
        for (topic, positions) in topicPositions where !chunk.topics.contains(topic) {
            let remaining = positions & ~bit
            topicPositions[topic] = remaining == 0 ? nil : remaining
        }
        for topic in chunk.topics { topicPositions[topic, default: 0] |= bit }
    }

    /// The chunk that has a slot. It is empty if the ring has none.
    func chunk(containing slot: LagSlot) -> LagChunk {
        var chunk = LagChunk(containing: slot)
        guard interval == slot.interval, chunkNumbers[chunk.position] == chunk.number else { return chunk }
        chunk.entries = Array(entries[Self.entryIndices(at: chunk.position)])
        let bit = UInt32(1) << chunk.position
        for (topic, positions) in topicPositions where positions & bit != 0 { chunk.topics.insert(topic) }
        return chunk
    }

    private static func entryIndices(at position: Int) -> Range<Int> {
        position * LagChunk.slotCount..<(position + 1) * LagChunk.slotCount
    }

    // MARK: Sampling

    /// Returns the chunk that has to be stored for a group's sample; nil if the ring implies the sample already.
    ///
    /// - Parameters:
    ///   - lag: nil if it could not be measured.
    ///   - topics: those whose lag is summed up in `lag`.
    public func chunk(recording lag: Int64?, of topics: Set<Name>, in slot: LagSlot) -> LagChunk? {
        let stored = chunk(containing: slot)
        var changed = stored
        // Entries from this slot on exist only if the clock went back, or an earlier coordinator took this sample too.
        for index in slot.indexInChunk..<LagChunk.slotCount { changed.entries[index] = .absent }
        let entry = lag.map(LagEntry.init(lag:)) ?? .unknown
        if entry != changed.newestEntry(through: slot.indexInChunk) { changed.entries[slot.indexInChunk] = entry }
        if lag != nil { changed.topics.formUnion(topics) }
        return changed == stored ? nil : changed
    }

    /// Returns the chunk that has to be stored in a coordinator's ring of rounds, when all its groups were sampled.
    public func chunk(completingRoundIn slot: LagSlot) -> LagChunk {
        var changed = chunk(containing: slot)
        for index in slot.indexInChunk..<LagChunk.slotCount { changed.entries[index] = .absent }
        changed.entries[slot.indexInChunk] = LagEntry(lag: 0)
        return changed
    }

    // MARK: Reading

    /// Returns a group's samples in the window that ends with a slot.
    ///
    /// - Parameter rounds: says in which slots the coordinator has sampled all its groups. Only there does an absent
    ///   entry mean that the lag is as before.
    public func series(through newest: LagSlot, rounds: LagRing) -> LagSeries {
        let slots = newest.window
        var own = chunk(containing: slots[0])
        var completed = rounds.chunk(containing: slots[0])
        var lags: [Int64?] = []
        for slot in slots {
            if slot.chunk != own.number {
                own = chunk(containing: slot)
                completed = rounds.chunk(containing: slot)
            }
            let index = slot.indexInChunk
            let wasSampled = own.entries[index] != .absent || completed.entries[index] != .absent
            lags.append(wasSampled ? own.newestEntry(through: index).lag : nil)
        }
        return LagSeries(startTime: slots[0].startTime, interval: newest.interval, lags: lags)
    }
}
