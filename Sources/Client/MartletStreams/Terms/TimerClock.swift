/// Which time makes timers fire.
public enum TimerClock: Sendable {
    /// The highest event time that the operator has seen in the task, of any key. It stands still without records, and
    /// ignores those from the future.
    case eventTime
    /// The machine's clock. Timers are checked once in each commit interval.
    case wallClock
}
