/// The time by which things are deleted: the wall clock, except that a jump forward counts only when it has lasted for a day.
///
/// A clock that is wrong by a month for a few seconds would otherwise have retention delete every record.
public struct ExpiryClock: Sendable {
    /// A smaller change between two readings is a correction, and counts at once.
    static let tolerance = Interval.seconds(60)
    private static let probation = Interval.seconds(86_400)

    /// The last readings of both clocks that were accepted.
    private var accepted: (wall: WallTime, monotonic: MonotonicTime)
    /// When the jump was first seen.
    private var doubtedSince: MonotonicTime?

    public init(wall: WallTime, monotonic: MonotonicTime) { accepted = (wall, monotonic) }

    /// By how much the wall clock has jumped, forward if positive; 0 once the jump is accepted.
    public mutating func jump(wall: WallTime, monotonic: MonotonicTime) -> Interval {
        let expected = accepted.wall + (monotonic - accepted.monotonic)
        let jump = wall - expected
        let since = doubtedSince ?? monotonic
        let isLarge = wall > expected + ExpiryClock.tolerance || wall < expected - ExpiryClock.tolerance
        guard isLarge, monotonic - since < ExpiryClock.probation else {
            self = ExpiryClock(wall: wall, monotonic: monotonic)
            return .zero
        }
        doubtedSince = since
        return jump
    }
}
