import Foundation
import MartletKafkaProtocol
import MartletTransactionCoordinator
import MartletTranscripts
import Testing

@Suite struct TransactionStoryTests {
    /// The error codes with which Kafka's coordinator responds to each request in each state, whoever sends it.
    private static let kafkaResponses: [String: [String: Set<Int16>]] = [
        "unknown": [
            "init": [0, 42, 50], "add": [42, 49], "verify": [49], "describe": [42, 105],
            "commit1": [42, 49], "abort1": [49], "commit2": [49], "abort2": [49],
        ],
        "Empty": [
            "init": [0, 90], "add": [0, 3, 55, 49, 90], "verify": [120], "describe": [0],
            "commit1": [48, 90], "abort1": [48], "commit2": [48, 90], "abort2": [0, 90],
        ],
        "Ongoing": [
            "init": [51, 90], "add": [0, 90], "verify": [0, 49, 90, 120], "describe": [0],
            "commit1": [0, 49, 90], "abort1": [0], "commit2": [0, 49, 90], "abort2": [0, 90],
        ],
        "PrepareCommit": [
            "init": [51], "add": [51], "verify": [51], "describe": [0],
            "commit1": [51], "abort1": [48], "commit2": [51, 90], "abort2": [48],
        ],
        "PrepareAbort": [
            "init": [51], "add": [51], "verify": [51], "describe": [0],
            "commit1": [48], "abort1": [51], "commit2": [48], "abort2": [51],
        ],
        "CompleteCommit": [
            "init": [0], "add": [0, 90], "verify": [120], "describe": [0],
            "commit1": [0], "abort1": [48], "commit2": [0, 48, 90], "abort2": [0, 48],
        ],
        "CompleteAbort": [
            "init": [0], "add": [0, 90], "verify": [120], "describe": [0],
            "commit1": [48, 90], "abort1": [0], "commit2": [48], "abort2": [0],
        ],
    ]

    private static func files() throws -> [StoryFile] {
        try StoryFile.all(
            in: URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent("Stories"))
    }

    private func play(_ story: StoryFile) throws -> Transcript {
        var adapter = TransactionTranscripts()
        if story.name == "limits.txt" { (adapter.firstEpoch, adapter.budgetBytes) = (32_765, 1_300) }
        if story.name == "restore.txt" { adapter.beginAfterRestore() }
        adapter.isReplicated = story.name == "replicas.txt"
        return try story.play(adapter)
    }

    @Test(arguments: try files())
    func storiesComeOutAsWritten(_ story: StoryFile) throws {
        let differences = try story.differences(to: play(story))
        #expect(differences.isEmpty, "\(differences.joined(separator: "\n"))")
    }

    @Test func everyResponseOfKafkaIsShownInEveryState() throws {
        let responses = try Self.files().flatMap { try play($0).responses }
        for state in ["unknown"] + TransactionState.allCases.map(\.name) {
            for (verb, codes) in try #require(Self.kafkaResponses[state]) {
                let asked = responses.filter { $0.verb == verb && $0.states["t"] ?? "unknown" == state }
                let shown = asked.flatMap { $0.errors.isEmpty ? ["NONE"] : $0.errors }
                let missing = Set(codes.map { ErrorCode(rawValue: $0).description }).subtracting(shown)
                #expect(missing == [], "\(verb) in \(state)")
            }
        }
    }
}
