import MartletKafkaMessages
import MartletKafkaProtocol
import Testing

@testable import MartletGroupCoordinator

/// Requests that are invalid in any state of their group.
@Suite struct GroupRefusalTests {
    private let rules = GroupRules()

    private func client(_ version: Int16) -> GroupClient {
        GroupClient(version: version, clientID: "c", host: "/10.0.0.1")
    }

    private func error(of request: SyncGroupRequest, _ version: Int16) -> ErrorCode? {
        guard
            case .syncGroup(let response) = GroupOperation.syncGroup(request, client(version)).refusal(by: rules)?.reply
        else { return nil }
        return response.errorCode
    }

    @Test func aSyncSaysItsProtocolBeforeItsGroup() {
        var request = SyncGroupRequest()
        #expect(error(of: request, 4) == ErrorCode.invalidGroupId)
        #expect(error(of: request, 5) == ErrorCode.inconsistentGroupProtocol)
        (request.protocolType, request.protocolName) = ("consumer", "range")
        #expect(error(of: request, 5) == ErrorCode.invalidGroupId)
        request.groupId = "g"
        #expect(error(of: request, 5) == nil)
    }

    /// Settings may contradict each other, and must not trap.
    @Test func noSessionTimeoutFitsWhereTheLeastIsAboveTheMost() throws {
        var rules = rules
        (rules.minimumSessionTimeout, rules.maximumSessionTimeout) = (20_000, 10_000)
        for timeout: Int32 in [10_000, 15_000, 20_000] {
            var request = JoinGroupRequest()
            (request.groupId, request.sessionTimeoutMs) = ("g", timeout)
            let refusal = try #require(GroupOperation.joinGroup(request, client(9)).refusal(by: rules))
            guard case .joinGroup(let response) = refusal.reply else { throw BenchError.noResponse }
            #expect(response.errorCode == .invalidSessionTimeout)
        }
    }

    /// A refusal on another shard is in the group's history, where people look for the reason.
    @Test func aGroupRemembersWhoWasRefusedBeforeItWasAsked() throws {
        let bench = GroupBench()
        try ConsumerClient(bench, "m").join(["t"])
        var request = JoinGroupRequest()
        (request.groupId, request.sessionTimeoutMs) = ("g", 1)
        let refusal = try #require(GroupOperation.joinGroup(request, client(9)).refusal(by: rules))
        #expect(refusal.isRemembered)
        try bench.call(.refused(refusal))
        let event = try #require(try bench.events("g").last)
        #expect(event.kind == .refused)
        #expect(event.reason.contains("group.min.session.timeout.ms"))
    }
}
