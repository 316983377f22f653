import Bytes

/// How the log directories fare, as the partitions of one shard find them, and what of that was logged.
struct DirectoryHealth {
    private enum Room {
        case enough
        /// It was logged a moment ago that there is none.
        case lacking(hasWrittenSince: Bool)
        /// Some time has passed since then: the next write tells whether there is room again.
        case doubtful
    }

    private var room: [Room]
    /// Directories that take no writes until a restart.
    private(set) var failed: Set<DirectoryIndex> = []

    init(count: Int) { room = Array(repeating: .enough, count: count) }

    /// Whether a write found no room a moment ago.
    func isFull(_ directory: DirectoryIndex) -> Bool {
        if case .lacking = room[directory.rawValue] { true } else { false }
    }

    /// A write found no room. True where that is news, which is to be logged, and `reminded` to be called after a while.
    mutating func lacked(_ directory: DirectoryIndex) -> Bool {
        defer { room[directory.rawValue] = .lacking(hasWrittenSince: false) }
        return !isFull(directory)
    }

    /// A write succeeded. True where it is news that there is room.
    mutating func written(_ directory: DirectoryIndex) -> Bool {
        switch room[directory.rawValue] {
        case .enough: return false
        case .lacking:
            room[directory.rawValue] = .lacking(hasWrittenSince: true)
            return false
        case .doubtful:
            room[directory.rawValue] = .enough
            return true
        }
    }

    /// Some time has passed since it was logged that there is no room. True where it is news that there is some again.
    mutating func reminded(_ directory: DirectoryIndex) -> Bool {
        guard case .lacking(let hasWritten) = room[directory.rawValue] else { return false }
        room[directory.rawValue] = hasWritten ? .enough : .doubtful
        return hasWritten
    }

    /// A write or a sync failed. True where that is news.
    mutating func fail(_ directory: DirectoryIndex) -> Bool { failed.insert(directory).inserted }
}
