import MartletFiles
import MartletRuntime

/// The deleted files of one log directory, which stay for `file.delete.delay.ms` as long as the disk has space.
struct DeletedFiles {
    /// Removes some files; the error says why they are left. Runs on the blocking pool.
    typealias Removal = @Sendable () -> FileError?

    private var waiting: [UInt64: Removal] = [:]
    private var nextNumber: UInt64 = 0
    /// When the directory was last found to be short of space.
    private var lastShortage: MonotonicTime?
    /// How long a directory still counts as full after it last was: freed space may be used up at any time.
    private static let shortage = Interval.seconds(60)

    /// Keeps the files until `remove` or `takeAll`.
    mutating func add(_ removal: @escaping Removal) -> UInt64 {
        defer { nextNumber += 1 }
        waiting[nextNumber] = removal
        return nextNumber
    }

    /// nil if the files were taken earlier.
    mutating func remove(_ number: UInt64) -> Removal? { waiting.removeValue(forKey: number) }

    /// Whether deleted files are to be removed at once.
    func isShort(now: MonotonicTime) -> Bool { lastShortage.map { now - $0 < DeletedFiles.shortage } ?? false }

    /// Removes and returns all files, the oldest first, since the directory is short of space.
    mutating func takeAll(now: MonotonicTime) -> [Removal] {
        lastShortage = now
        defer { waiting.removeAll() }
        return waiting.sorted { $0.key < $1.key }.map(\.value)
    }
}
