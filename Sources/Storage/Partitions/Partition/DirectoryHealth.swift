import MartletBytes

/// The health of the log directories as one shard sees it, and which failures were logged.
struct DirectoryHealth {
    private enum Space {
        case enough
        /// A lack of space was logged recently.
        case lacking(hasWrittenSince: Bool)
        /// Some time has passed since then: the next write shows whether there is space again.
        case doubtful
    }

    private var space: [Space]
    /// Directories that take no writes until a restart.
    private(set) var failed: Set<DirectoryIndex> = []

    init(count: Int) { space = Array(repeating: .enough, count: count) }

    /// Whether a write has recently failed for lack of space.
    func isFull(_ directory: DirectoryIndex) -> Bool {
        if case .lacking = space[directory.rawValue] { true } else { false }
    }

    /// A write failed for lack of space. Returns true if this is to be logged; `reminded` must then be called after a
    /// while.
    mutating func lacked(_ directory: DirectoryIndex) -> Bool {
        defer { space[directory.rawValue] = .lacking(hasWrittenSince: false) }
        return !isFull(directory)
    }

    /// A write succeeded. Returns true if it is to be logged that there is space again.
    mutating func written(_ directory: DirectoryIndex) -> Bool {
        switch space[directory.rawValue] {
        case .enough: return false
        case .lacking:
            space[directory.rawValue] = .lacking(hasWrittenSince: true)
            return false
        case .doubtful:
            space[directory.rawValue] = .enough
            return true
        }
    }

    /// Some time has passed since the lack of space was logged. Returns true if it is to be logged that there is space
    /// again.
    mutating func reminded(_ directory: DirectoryIndex) -> Bool {
        guard case .lacking(let hasWritten) = space[directory.rawValue] else { return false }
        space[directory.rawValue] = hasWritten ? .enough : .doubtful
        return hasWritten
    }

    /// A write or a sync failed. Returns true for the directory's first failure.
    mutating func fail(_ directory: DirectoryIndex) -> Bool { failed.insert(directory).inserted }
}
