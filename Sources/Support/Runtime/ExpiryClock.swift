/// The time by which things are deleted: the wall clock, except that a jump forward counts only when it has lasted for a day.
///
/// A clock that is wrong by a month for a few seconds would otherwise have retention delete every record. All times are in
/// milliseconds.
public struct ExpiryClock: Sendable {
    /// A smaller change between two readings is a correction, and counts at once.
    private static let tolerance: Int64 = 60_000
    private static let probation: Int64 = 86_400_000

    /// The accepted offset of the wall clock from the monotonic clock.
    private var offset: Int64
    /// When the jump was first seen, by the monotonic clock.
    private var doubtedSince: Int64?

    public init(wall: Int64, monotonic: Int64) { offset = wall - monotonic }

    /// By how much the wall clock has jumped, forward if positive; 0 once the jump is accepted.
    public mutating func jump(wall: Int64, monotonic: Int64) -> Int64 {
        let (jump, since) = (wall - monotonic - offset, doubtedSince ?? monotonic)
        guard abs(jump) > ExpiryClock.tolerance, monotonic - since < ExpiryClock.probation else {
            self = ExpiryClock(wall: wall, monotonic: monotonic)
            return 0
        }
        doubtedSince = since
        return jump
    }
}
