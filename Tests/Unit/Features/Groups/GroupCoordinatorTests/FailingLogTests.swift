import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletTestSupport
import MartletTranscripts
import Testing

@testable import MartletGroupCoordinator

/// Random requests of all kinds, valid or not, over a log that fails now and then.
///
/// Whenever no write is under way, the state is that of the log, which `GroupBench` checks. In the end every request gets
/// a response.
@Suite struct FailingLogTests {
    private final class Chaos {
        let bench: GroupBench
        var generator: SeededGenerator
        var tokens: [UInt64] = []
        /// The member ids and generations that clients have been told.
        var ids: [String] = ["", "one", "two", "stranger"]
        var generations: [Int32] = [-1, 0, 1]
        var seen = 0

        init(seed: UInt64) throws {
            var rules = GroupRules()
            rules.initialRebalanceDelay = 1_000
            bench = GroupBench(rules: rules)
            generator = SeededGenerator(seed)
            try bench.create("t", partitions: 3)
        }

        func any<Element>(_ choices: [Element]) -> Element {
            choices[Int.random(in: 0..<choices.count, using: &generator)]
        }

        func step() throws {
            if !bench.isHolding, any([true, false, false, false]) { bench.isHolding = true }
            bench.batchSize = any([200, 500, .max])
            tokens += try bench.sendTogether((0..<any([1, 1, 1, 4])).map { _ in command() })
            learn()
            guard bench.isHolding, any([true, false, false]) else {
                return try bench.pass(any([0, 0, 10, 1_000, 1_000, 20_000]))
            }
            // If a tick has several batches, only the first ones may be stored.
            try bench.release(committing: any([0, 1, 2, .max]))
        }

        /// Ends the test: all writes succeed, and members that stay silent are removed.
        func calm() throws {
            try bench.release(committing: .max)
            try bench.pass(3_600_000)
        }

        private func learn() {
            for token in tokens[seen...] {
                switch bench.outcome(of: token) {
                case .success(.joinGroup(let response))? where !response.memberId.isEmpty:
                    ids.append(response.memberId)
                    generations.append(response.generationId)
                case .success(.consumerGroupHeartbeat(let response))?: generations.append(response.memberEpoch)
                default: break
                }
            }
            (ids, generations) = (ids.suffix(8), generations.suffix(6))
            ids.append(any(["", "one", "two"]))
            seen = max(0, tokens.count - 6)
        }

        // MARK: Requests

        private func command() -> GroupOperation {
            switch any([0, 0, 0, 1, 1, 1, 2, 2]) {
            case 0: classic()
            case 1: consumer()
            default: offsets()
            }
        }

        private var instance: String? { any([nil, nil, "i", "j"]) }

        private func classic() -> GroupOperation {
            let member = ClassicClient(bench, ["t"], id: any(ids), instance: instance)
            switch any([0, 0, 0, 1, 1, 2, 3]) {
            case 0:
                var request = member.joinRequest
                request.rebalanceTimeoutMs = any([0, 5_000, 20_000])
                return .joinGroup(request, member.client)
            case 1:
                var request = member.syncRequest(
                    Dictionary(ids.map { ($0, ClassicClient.assignment("t", [0, 1])) }) { $1 })
                request.generationId = any(generations)
                return .syncGroup(request, member.client)
            case 2:
                var request = HeartbeatRequest()
                (request.groupId, request.memberId, request.groupInstanceId) = ("g", member.id, member.instance)
                request.generationId = any(generations)
                return .heartbeat(request, member.client)
            default:
                var identity = LeaveGroupRequest.MemberIdentity()
                (identity.memberId, identity.groupInstanceId) = (member.id, member.instance)
                var request = LeaveGroupRequest()
                (request.groupId, request.members) = ("g", [identity])
                return .leaveGroup(request, member.client)
            }
        }

        private func consumer() -> GroupOperation {
            let member = ConsumerClient(bench, any(ids.filter { !$0.isEmpty }), instance: instance)
            let client = GroupClient(version: 1, clientID: "client", host: "/127.0.0.1")
            var request = member.joinRequest(["t"])
            switch any([0, 0, 1, 2]) {
            case 0: break
            case 1:
                request = member.request { $0.memberEpoch = generations.last ?? 0 }
                request.topicPartitions = any([nil, []])
            default: request = member.request { $0.memberEpoch = any([-1, -2]) }
            }
            return .consumerGroupHeartbeat(request, client)
        }

        private func offsets() -> GroupOperation {
            switch any([0, 0, 1, 2]) {
            case 0:
                var row = OffsetCommitRequest.OffsetCommitRequestPartition()
                (row.partitionIndex, row.committedOffset) = (any([0, 1]), any([3, 4, 5]))
                var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
                (topic.name, topic.partitions) = ("t", [row])
                var request = OffsetCommitRequest()
                (request.groupId, request.memberId, request.topics) = ("g", any(["", any(ids)]), [topic])
                request.generationIdOrMemberEpoch = any([-1, any(generations)])
                return .commitOffsets(request, GroupClient(version: 9, clientID: "client", host: "/127.0.0.1"))
            case 1: return .deleteGroup("g")
            default:
                var topic = OffsetDeleteRequest.OffsetDeleteRequestTopic()
                var row = OffsetDeleteRequest.OffsetDeleteRequestPartition()
                row.partitionIndex = any([0, 1])
                (topic.name, topic.partitions) = ("t", [row])
                var request = OffsetDeleteRequest()
                (request.groupId, request.topics) = ("g", [topic])
                return .deleteOffsets(request)
            }
        }
    }

    @Test(arguments: TestSettings.cases(1...40 as ClosedRange<UInt64>, quick: 8))
    func whateverFailsTheStateIsWhatTheLogSays(_ seed: UInt64) throws {
        let chaos = try Chaos(seed: seed)
        for _ in 0..<150 { try chaos.step() }
        try chaos.calm()
        let outstanding = chaos.tokens.filter { chaos.bench.outcome(of: $0) == nil }
        #expect(outstanding.isEmpty)
    }
}
