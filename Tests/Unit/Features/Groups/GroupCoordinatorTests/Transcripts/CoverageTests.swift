import MartletKafkaProtocol
import MartletTranscripts
import Testing

/// The stories show every state, and every response that Kafka gives in it.
@Suite struct CoverageTests {
    private static let verbs = [
        "join", "sync", "heartbeat", "leave", "commit", "fetch", "delete-offsets", "describe", "list", "delete",
        "explain",
    ]
    private static let states = ["no group", "Empty", "PreparingRebalance", "CompletingRebalance", "Stable"]

    private let responses: [Transcript.Response]

    init() throws { responses = try GroupStories.files().flatMap { try GroupStories.transcript(of: $0).responses } }

    @Test func everyQuestionIsAskedInEveryState() {
        for verb in CoverageTests.verbs {
            for state in CoverageTests.states {
                let isShown = responses.contains { $0.verb == verb && ($0.states["g"] ?? "no group") == state }
                #expect(isShown, "no story has \(verb) in \(state)")
            }
        }
    }

    @Test(arguments: ["Empty", "Assigning", "Reconciling", "Stable"])
    func groupsOfConsumersAreShownInEveryState(_ state: String) {
        #expect(responses.contains { $0.verb == "describe-consumer" && $0.states["g"] == state })
    }

    @Test func theResponsesOfKafkaAreShownWhereTheTableSays() {
        for row in ResponseRow.all {
            guard case .chapter(let chapter) = row.place else { continue }
            let isShown = responses.contains { response in
                guard response.chapter == chapter, response.verb == row.verb else { return false }
                return row.error == .none ? response.errors.isEmpty : response.errors.contains(row.error.description)
            }
            #expect(isShown, "\(chapter) does not show \(row.verb) \(row.error), \(row.situation)")
        }
    }

    @Test func theTableHasEveryResponseOfTheStories() {
        var known: Set<String> = []
        for row in ResponseRow.all {
            if case .chapter = row.place { known.insert("\(row.verb) \(row.error)") }
        }
        // Responses to `explain` mention errors of other requests.
        let shown = responses.filter { $0.verb != "explain" }.flatMap { response in
            (response.errors.isEmpty ? ["NONE"] : response.errors).map { "\(response.verb) \($0)" }
        }
        #expect(Set(shown).subtracting(known).sorted() == [])
    }

    @Test func ninetyFivePercentOfTheResponsesHaveAStory() {
        var count = (chapters: 0, never: 0)
        for row in ResponseRow.all {
            switch row.place {
            case .chapter: count.chapters += 1
            case .never: count.never += 1
            case .elsewhere: continue
            }
        }
        #expect(count.chapters * 100 >= (count.chapters + count.never) * 95)
    }
}
