import MartletBrokerCore
import MartletBytes
import MartletController
import MartletCoordination
import MartletGroupCoordinator
import MartletGroupService
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletRuntime

/// Reads, sets and deletes the positions of one share group, on the broker that coordinates it.
///
/// The coordinator knows only the members. A worker without a session, such as one that uses HTTP, is known only to the
/// leaders of the partitions. So a change that takes positions away has three steps:
///
/// 1. The leaders say whether such a worker waits or holds a lock.
/// 2. The coordinator makes the change, unless the group has members.
/// 3. The leaders check their claims. Otherwise a fetch that has come since step 1 would sleep at the old position. A
///    leader that misses this step learns of the change by its next write.
///
/// Only step 2 stores anything, in one write. Each completion gets nil for success.
package struct ShareGroupAdministration {
    package typealias Completion = (ControllerError?) -> Void

    let service: ShareGroupService
    let group: String
    /// The user against whose budget new positions count. It is nil for a mirror, whose positions are never refused.
    let owner: StateOwner?

    /// Reads the stored states. A group that does not exist, or is of another kind, has none.
    package func readStates(completion: @escaping (Result<ShareStates, ControllerError>) -> Void) {
        service.callCoordinator(of: group, with: .read, completion: completion)
    }

    /// Sets those positions that the group lacks. Workers may be running.
    func start(at positions: [ShareReset], completion: @escaping Completion) {
        addLogHistories(to: positions, onFailure: completion) { submit(.start($0), completion: completion) }
    }

    /// Replaces positions, and creates the group if there is none. It fails with NON_EMPTY_GROUP while the group is in use.
    package func reset(to positions: [ShareReset], completion: @escaping Completion) {
        addLogHistories(to: positions, onFailure: completion) { resets in
            changeIfUnused(completion: completion) { submit(.alter(resets), completion: $0) }
        }
    }

    /// Deletes the positions in some topics. It fails with NON_EMPTY_GROUP while the group is in use.
    func deletePositions(in topics: Set<UUID>, completion: @escaping Completion) {
        changeIfUnused(completion: completion) { submit(.delete(topics: topics), completion: $0) }
    }

    /// Deletes the group, of whichever kind it is. It fails with NON_EMPTY_GROUP while the group is in use.
    func deleteGroup(completion: @escaping Completion) {
        changeIfUnused(completion: completion) { deleted in
            service.groups.call(group, .deleteGroup(group)) { outcome in
                switch outcome {
                case .success(.deleteGroup(let code)): deleted(code == .none ? nil : ControllerError(code, nil))
                case .success: preconditionFailure("the coordinator replied to another command")
                case .failure(let failure): deleted(ControllerError(failure.errorCode, nil))
                }
            }
        }
    }

    private var router: ShareRouter { service.environment.router }

    private func submit(_ command: ShareStateCommand, completion: @escaping Completion) {
        service.callCoordinator(of: group, with: command, owner: owner) { outcome in
            switch outcome {
            case .success: completion(nil)
            case .failure(let error): completion(error)
            }
        }
    }

    private func changeIfUnused(completion: @escaping Completion, change: @escaping (@escaping Completion) -> Void) {
        readStates { outcome in
            let partitions: [TopicIDPartition]
            switch outcome {
            case .success(let states): partitions = states.keys.filter(hasLeader)
            case .failure(let error): return completion(error)
            }
            checkWorkers(in: partitions) { refusal in
                guard refusal == nil else { return completion(refusal) }
                change { error in
                    if error == nil { notifyLeaders(of: partitions) }
                    completion(error)
                }
            }
        }
    }

    /// Handles 1,000 partitions in each tick, so that other clients are served in between.
    private func forEachInSlices<Row>(_ rows: ArraySlice<Row>, body: @escaping (_ index: Int, Row) -> Void) {
        let slice = rows.prefix(1_000)
        for index in slice.indices { body(index, slice[index]) }
        guard slice.count < rows.count else { return }
        service.environment.loop.scheduleInLaterTick { forEachInSlices(rows[slice.endIndex...], body: body) }
    }

    /// Nobody waits or holds a lock in a partition without a leader.
    private func hasLeader(_ key: TopicIDPartition) -> Bool {
        guard let route = service.environment.topics[key.topicID]?.route(key.partition) else { return false }
        return route.state.leader != .none
    }

    private func checkWorkers(in partitions: [TopicIDPartition], completion: @escaping Completion) {
        let responses = ResultCollector<ErrorCode>(count: partitions.count) { codes in
            if codes.contains(.nonEmptyGroup) {
                return completion(ControllerError(.nonEmptyGroup, "An HTTP worker waits for jobs, or holds a lock."))
            }
            // An earlier build does not know the question, and says INVALID_REQUEST.
            guard codes.allSatisfy({ $0 == .none || $0 == .invalidRequest }) else {
                let message = "The leader of a partition has not said whether the group has workers."
                return completion(ControllerError(.coordinatorNotAvailable, message))
            }
            completion(nil)
        }
        forEachInSlices(partitions[...]) { index, key in
            router.send(.checkWorkers, group: Name(group), partition: key) { responses.put($0.errorCode, at: index) }
        }
    }

    private func notifyLeaders(of partitions: [TopicIDPartition]) {
        forEachInSlices(partitions[...]) { _, key in
            router.send(.checkClaim, group: Name(group), partition: key) { _ in }
        }
    }

    /// Asks the leaders which records the offsets refer to, since a log may lose them before a worker comes. Without a
    /// leader an offset could mean the records of any replica, so the caller gets an error that clients retry.
    private func addLogHistories(
        to resets: [ShareReset], onFailure: @escaping Completion, onSuccess: @escaping ([ShareReset]) -> Void
    ) {
        let completed = ResultCollector<ShareReset?>(count: resets.count) { responses in
            let described = responses.compactMap(\.self)
            guard described.count == resets.count else {
                let message = "The leader of a partition has not said which records the offset refers to."
                return onFailure(ControllerError(.coordinatorNotAvailable, message))
            }
            onSuccess(described)
        }
        forEachInSlices(resets[...]) { index, reset in
            guard reset.offset > 0 else { return completed.put(reset, at: index) }
            let payload = SharePartitionValue(startingAt: reset.offset).payload
            router.send(.addLogHistory, group: Name(group), partition: reset.partition, payload: payload) { result in
                // An earlier build does not know the question, and says INVALID_REQUEST.
                let hasResponded = result.errorCode == .none || result.errorCode == .invalidRequest
                var reset = reset
                reset.logHistory = result.state?.logHistory
                completed.put(hasResponded ? reset : nil, at: index)
            }
        }
    }
}

extension ShareGroupService {
    package func administration(of group: String, for owner: StateOwner? = nil) -> ShareGroupAdministration {
        ShareGroupAdministration(service: self, group: group, owner: owner)
    }
}
