/// Notices when the system's wall clock jumps against the monotonic clock. A jump is accepted when it has lasted for a day.
public struct ClockJumpDetector: Sendable {
    /// A smaller change between two readings is a correction, and counts at once.
    static let tolerance = Interval.seconds(60)
    static let probation = Interval.seconds(86_400)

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
        let isLarge = wall > expected + Self.tolerance || wall < expected - Self.tolerance
        guard isLarge, monotonic - since < Self.probation else {
            self = ClockJumpDetector(wall: wall, monotonic: monotonic)
            return .zero
        }
        doubtedSince = since
        return jump
    }
}
