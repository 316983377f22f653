/// The system's wall clock, and the bounds of the true time. All three are the same unless that clock is in doubt.
///
/// What is stored gets the latest time, and what is deleted is judged by the earliest. So nothing expires early,
/// whichever of them is correct. With the system's time for both:
///
/// * A clock that is a month ahead for some seconds has retention delete every record.
/// * A clock that is a month behind stores commits and records that have expired once it is corrected.
public struct ClockReading: Sendable {
    public let system: WallTime
    public let earliest: WallTime
    public let latest: WallTime
    public let hasJumped: Bool
    /// Whether the only doubt is that no other broker has confirmed the clock since the start.
    public let isOnlyUnconfirmed: Bool

    /// - Parameters:
    ///   - jump: see `ClockJumpDetector.jump`.
    ///   - skew: see `ReferenceClock.skew`.
    ///   - unconfirmedLead: see `ReferenceClock.unconfirmedLead`.
    public init(system: WallTime, jump: Interval, skew: Interval?, unconfirmedLead: Interval = .zero) {
        self.system = system
        hasJumped = jump != .zero
        isOnlyUnconfirmed = unconfirmedLead > .zero && !hasJumped
        // Deleting can wait for a day, even if the others confirm a jump forward.
        earliest = system - max(jump, skew ?? .zero, unconfirmedLead)
        // Clients see this time, so a jump back counts as soon as the others confirm it.
        latest = system - min(skew ?? jump, .zero)
    }
}
