import MartletFilterLanguage
import MartletKafkaClientCore
import MartletKafkaMessages

/// Applies a filter to the jobs of dead letters, so that it selects what it would select in the jobs' own topic.
///
/// The filter sees a header of the letter only if it names that header. Otherwise a search for the text `error` would
/// find every job, in the name `__dlq.errors.topic`.
struct JobConditions {
    let filter: RecordFilter
    private let namedHeaders: [DeadLetterHeader]

    init(_ filter: RecordFilter) {
        self.filter = filter
        namedHeaders = DeadLetterHeader.allCases.filter { filter.conditions.namesHeader($0.rawValue) }
    }

    /// Whether a letter's copy is not enough to judge its job.
    var needOriginal: Bool { filter.conditions.expression?.usesTimestamp == true }

    /// Returns the next state of an undecided letter. It stays undecided if its job meets the conditions.
    func judge(_ letter: DeadLetter) -> DeadLetter.State {
        guard !filter.conditions.isEmpty else { return .undecided }
        guard let job = letter.job else { return .gone }
        guard job.timestamp != nil || !needOriginal else {
            return .unjudged(reason: "the original is gone, and the copy does not have its timestamp")
        }
        let verdict = job.withRecord(at: letter.sourceOffset, addingHeaders: letter.headers(named: namedHeaders)) {
            filter.judge($0, in: letter.source)
        }
        switch verdict {
        case .match: return .undecided
        case .mismatch: return .mismatched
        case .unjudged(let record): return .unjudged(reason: record.reason)
        case nil: return .unjudged(reason: "the job is too large")
        }
    }
}
