import MartletBytes
import MartletModelSupport

/// What one life of a `DamageModelRun` damages. The seed chooses from each list.
struct DamageScenario: Sendable {
    enum Target: Sendable {
        /// One or several files whose paths contain `folder`, and end with `suffix`.
        case files(folder: String = "", suffix: String = "")
        case firstSegment
        /// A partition's directory is removed or set back.
        case partition
        /// The log directory is removed or set back.
        case disk
        case objects
    }

    /// What happens to the broker whose disk is damaged.
    enum Ending: CaseIterable, Sendable {
        case stop, kill
        /// All brokers are killed, and start in any order.
        case killAll
        /// The others stop first, so that it leads everything. Then it ends, and starts before them.
        case lastLeader
        case keepsRunning

        static let restarts = allCases.filter { $0 != .keepsRunning }
    }

    /// nil for a life that damages nothing.
    var target: Target?
    var kinds = DamageKind.allCases
    var endings = Ending.restarts
    /// Whether the broker stops compacting some time before the damage, while the others go on.
    var delaysCompaction = false
    /// Whether the broker may move records to `.cut` files. A derived file that can be rebuilt is no reason for that.
    var allowsCutFiles = true

    static let general = [
        Self(target: .files()),
        Self(target: .files(suffix: "checkpoint")),
        Self(target: .files(folder: "/east."), endings: Ending.allCases),
        Self(target: .files(suffix: ".log"), endings: Ending.allCases),
        Self(target: .files(folder: ".state-", suffix: ".log"), delaysCompaction: true),
        Self(target: .firstSegment),
        Self(target: .partition, kinds: [.removed, .setBack]),
        Self(target: .disk, kinds: [.removed, .setBack, .setBack]),
    ]
}

/// What happens to a file or an object.
enum DamageKind: CaseIterable, Sendable {
    case removed, emptied, truncated, flipped, setBack

    /// - Parameter older: an earlier version; nil if there was no such file then.
    /// - Returns: what is left, which is nil for no file, and a description.
    func apply(
        to content: [UInt8], older: [UInt8]?, using generator: inout SeededGenerator
    ) -> (content: [UInt8]?, description: String) {
        // The write-ahead log ends with zeros that nothing reads.
        let position = Int.random(in: 0...(content.lastIndex { $0 != 0 } ?? 0), using: &generator)
        switch self {
        case .removed: return (nil, "removed")
        case .emptied: return ([], "emptied")
        case .truncated: return (Array(content.prefix(position)), "truncated from \(content.count) to \(position)")
        case .flipped:
            guard !content.isEmpty else { return (content, "left empty") }
            let bit = Int.random(in: 0..<8, using: &generator)
            var changed = content
            changed[position] ^= 1 << bit
            return (changed, "with bit \(bit) of byte \(position) flipped")
        case .setBack:
            guard let older else { return (nil, "set back to before its creation") }
            return (older, "set back from \(content.count) to \(older.count) bytes")
        }
    }
}

extension SeededGenerator {
    mutating func any<Element>(of elements: [Element]) -> Element {
        elements[Int.random(in: elements.indices, using: &self)]
    }

    /// One of the elements, or about a third of them.
    mutating func oneOrSeveral<Element>(of elements: [Element]) -> [Element] {
        let count = chance(0.5) ? 1 : 1 + elements.count / 3
        return Array(elements.shuffled(using: &self).prefix(count))
    }
}
