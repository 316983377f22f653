/// The pause between two rounds in which a mirror queries its source for topics, rules, schemas and offsets.
public enum RoundPause {
    /// Without this limit, a round in which the process was suspended for an hour would stop the mirror's rounds for four more.
    static let longestMs: Int64 = 60_000

    /// Milliseconds after which the next round may begin, so that a large source is queried for about a fifth of the time.
    public static func milliseconds(afterRoundOf durationMs: Int64) -> Int64 { min(4 * durationMs, longestMs) }
}
