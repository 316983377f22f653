import MartletBrokerCore
import MartletBytes
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Finds the idle groups whose unfinished records a log has deleted, and has the leaders count those.
///
/// A leader notices a deletion only while it has the group's state loaded. Without this check:
///
/// 1. All workers stop, and the leader drops the idle state.
/// 2. Retention deletes the jobs that wait.
/// 3. No metric changes and nothing is logged, until a worker comes back.
///
/// It also has the leaders move idle groups past markers and aborted records, which would otherwise count as deleted jobs some day.
struct DeletionCheck {
    private static let statesPerRound = 1_000
    /// A state that was written within this time is still loaded, or has just been compared with its log.
    private static let idleMs: Int64 = 10_000

    /// Where the next round begins among the idle states, so that each has its turn.
    private var nextIndex = 0

    /// Asks the leaders of some of the idle states where their logs start.
    mutating func runRound(over groups: [(key: Name, value: ShareStates)], environment: ShareEnvironment) {
        let idleBefore = environment.loop.wallTime.timestamp - Self.idleMs
        let firstIndex = nextIndex
        var idleCount = 0
        for (group, states) in groups {
            for (key, state) in states where state.writeTimestamp < idleBefore {
                if (firstIndex..<firstIndex + Self.statesPerRound).contains(idleCount) {
                    check(state, of: group, in: key, environment: environment)
                }
                idleCount += 1
            }
        }
        nextIndex = firstIndex + Self.statesPerRound < idleCount ? firstIndex + Self.statesPerRound : 0
    }

    private func check(
        _ state: SharePartitionValue, of group: Name, in key: TopicIDPartition, environment: ShareEnvironment
    ) {
        guard environment.topics[key.topicID] != nil else { return }
        // A dead record that blocks its key stays in the state after its deletion, and keeps the start offset low.
        let hasOtherRecords = state.unfinishedCount > 0 || state.scheduledCount > 0
        let firstUnfinished = hasOtherRecords ? state.startOffset : state.nextOffset
        let nextOffset = state.nextOffset
        environment.router.send(.describe, group: group, partition: key) { [router = environment.router] leader in
            guard leader.errorCode == .none else { return }
            let standsAtNoJob = SkippedOffsets(bounds: leader.emptyOffsets).ranges.contains { $0.contains(nextOffset) }
            guard firstUnfinished < leader.logStartOffset || standsAtNoJob else { return }
            router.send(.resume, group: group, partition: key) { _ in }
        }
    }
}
