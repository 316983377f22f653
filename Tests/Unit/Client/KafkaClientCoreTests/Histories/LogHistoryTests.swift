import Testing

/// What happens to a log after a reader has stored its position at the end.
///
/// The log has a and b in leader epoch 1, and c and d in epoch 2. It always grows past the position before the reader is back.
enum LogHistory: CaseIterable {
    /// A replica that lacks c and d is elected.
    case truncation
    /// Epoch 2 began with an unclean election. Now the leader of epoch 1 is back, with records that only it had.
    case twoUncleanElections
    /// A single broker is restored from a backup of epoch 1, and takes its next epoch from the clock.
    case restore
    /// The same with a wrong clock: the broker uses epoch 2 again.
    case reusedEpoch
    /// Another topic has got the name, and has the same epochs at the same offsets.
    case recreatedTopic
    /// After a clean election, compaction removes all records of epoch 2. Nothing is lost.
    case compaction
    /// Nothing is lost or removed.
    case cleanElection
}

/// What a reader does when it is back.
enum ReaderOutcome {
    /// It reads exactly the records that it has not seen.
    case exact
    /// It reads those, and some again that it has seen.
    case repeats
    /// It stops with an error.
    case fails
    /// It leaves out records, and does not notice. docs/start/KNOWN-FAULTS.md lists each of these.
    case skips
}

/// Everything that stores a position in a log.
enum PositionReader: CaseIterable {
    case runningConsumer, storedPosition, resetGroup, httpCursor, export, shareGroup, redrive, streamsStore, mirror
}

struct LogHistoryTests {
    // swift-format-ignore
    private static let outcomes: [PositionReader: [ReaderOutcome]] = [
        //                 truncation  two unclean  restore   reused    re-created  compaction  clean
        //                             elections              epoch     topic                   election
        .runningConsumer: [.exact,     .repeats,    .exact,   .repeats, .exact,     .exact,     .exact],
        .storedPosition:  [.exact,     .skips,      .exact,   .skips,   .exact,     .exact,     .exact],
        .resetGroup:      [.exact,     .skips,      .exact,   .skips,   .exact,     .exact,     .exact],
        .httpCursor:      [.fails,     .skips,      .fails,   .skips,   .fails,     .exact,     .exact],
        .export:          [.fails,     .skips,      .fails,   .skips,   .fails,     .exact,     .exact],
        .shareGroup:      [.exact,     .exact,      .exact,   .skips,   .exact,     .exact,     .exact],
        .redrive:         [.exact,     .exact,      .exact,   .exact,   .exact,     .exact,     .exact],
        .streamsStore:    [.repeats,   .repeats,    .repeats, .repeats, .exact,     .repeats,   .exact],
        .mirror:          [.fails,     .fails,      .fails,   .fails,   .fails,     .exact,     .exact],
    ]

    @Test(arguments: PositionReader.allCases, LogHistory.allCases)
    func aReaderComesBack(reader: PositionReader, after history: LogHistory) throws {
        let column = try #require(LogHistory.allCases.firstIndex(of: history))
        let log = ChangingLog()
        let resume = try reader.storePosition(in: log)
        log.apply(history)
        let outcome = log.judge(try resume())
        #expect(outcome == Self.outcomes[reader]?[column])
    }
}
