/// Where in a partition to start reading.
public enum StartPosition: Hashable, Sendable {
    /// The first record that is there.
    case earliest
    /// Behind the last.
    case latest
    case offset(Int64)
    /// The first record of that time or later, in milliseconds since 1970; behind the last when there is none.
    case timestamp(Int64)
    /// The same, but it does not pass records without a timestamp that may have been written since that time. It is for
    /// callers that delete or skip what lies before the position. Kafka's brokers take it for `timestamp`.
    case notOlderThan(Int64)
}
