import MartletBytes

/// The delays that were in force when a group reached each offset. A record that is read from the log again gets the same time as
/// before. Otherwise:
///
/// 1. A job is scheduled for tomorrow, and waits in its key.
/// 2. The longest delay is lowered to an hour, and the leader restarts.
/// 3. A scan finds the job again, and gives it up because its delay is too long.
struct DelayHistory {
    /// Each applies to the offsets below its `end`, in ascending order.
    private var earlier: [(end: Int64, delays: DelayRules)] = []
    /// nil until the first `adopt`, unless it was stored. All offsets then count as reached under the adopted delays.
    private var present: DelayRules?

    init() {}

    /// The delays for a record that the group has reached, or reaches now.
    func delays(at offset: Int64) -> DelayRules {
        earlier.first { offset < $0.end }?.delays ?? present ?? DelayRules()
    }

    /// Applies delays from `nextOffset` on, and forgets those that no waiting record has.
    mutating func adopt(_ delays: DelayRules, at nextOffset: Int64, firstWaitingOffset: Int64) {
        if let present, present != delays, earlier.last?.end != nextOffset { earlier.append((nextOffset, present)) }
        present = delays
        earlier.removeAll { $0.end <= firstWaitingOffset }
    }

    /// The offsets from `offset` on will be reached again, under the present delays.
    mutating func rewind(to offset: Int64) {
        guard let index = earlier.firstIndex(where: { $0.end >= offset }) else { return }
        earlier[index].end = offset
        earlier.removeSubrange((index + 1)...)
    }

    // MARK: Storing

    init(from cursor: inout ByteCursor, below nextOffset: Int64) throws(DecodeError) {
        present = try DelayRules(from: &cursor)
        let count = try cursor.varlong(atLeast: 0, atMost: Int64(cursor.remaining))
        for _ in 0..<count {
            let end = try cursor.varlong(atLeast: earlier.last?.end ?? 0, atMost: nextOffset)
            earlier.append((end, try DelayRules(from: &cursor)))
        }
    }

    func write(to writer: inout ByteWriter) {
        (present ?? DelayRules()).write(to: &writer)
        writer.writeVarlong(Int64(earlier.count))
        for (end, delays) in earlier {
            writer.writeVarlong(end)
            delays.write(to: &writer)
        }
    }
}
