import MartletAuthorization
import MartletBrokerCore
import MartletKafkaClientCore
import MartletMetadata
import MartletRuntime

/// Lends each request a client of its user, and so limits how many requests run at a time. One user gets at most half
/// of them.
final class ClientPool {
    private struct WaitingRequest {
        let caller: Caller
        let since: MonotonicTime
        let completion: (UserClient?) -> Void
    }

    /// How long an idle client is kept. It is long, because each new client that writes leaves a producer id in the
    /// partitions.
    private static let idleTimeout = Interval.seconds(300)
    /// How long a request may wait. A sender that has given up must not have its records written much later.
    private static let queueTimeout = Interval.seconds(10)
    /// A client that knows more topics and groups holds too much memory to be kept.
    private static let maximumKnownNames = 200

    private unowned let worker: ConsoleWorker
    private let capacity: Int
    /// How many requests of one user may wait.
    private let queueLimit: Int
    private var leased: [UserClient] = []
    /// The least recently used comes first.
    private var idle: [(user: UserClient, since: MonotonicTime)] = []
    private var waiting: [WaitingRequest] = []

    init(_ worker: ConsoleWorker, capacity: Int, queueLimit: Int) {
        self.worker = worker
        self.capacity = capacity
        self.queueLimit = queueLimit
    }

    /// Lends a client, now or later.
    ///
    /// - Parameter completion: gets nil if too many requests wait, or this one has waited too long.
    func lease(for caller: Caller, completion: @escaping (UserClient?) -> Void) {
        if hasCapacity(for: caller) {
            completion(takeClient(for: caller))
            return
        }
        let waitingOfUser = waiting.count { $0.caller.login.principal == caller.login.principal }
        guard waitingOfUser < queueLimit else { return completion(nil) }
        waiting.append(WaitingRequest(caller: caller, since: worker.loop.now, completion: completion))
    }

    /// Takes a client back, and starts the oldest waiting request whose user is within its limit.
    func release(_ user: UserClient, isReusable: Bool) {
        leased.removeAll { $0 === user }
        if isReusable, user.client.knownNameCount <= Self.maximumKnownNames {
            idle.append((user, worker.loop.now))
        } else {
            user.close()
        }
        guard let index = waiting.firstIndex(where: { hasCapacity(for: $0.caller) }) else { return }
        let next = waiting.remove(at: index)
        next.completion(takeClient(for: next.caller))
    }

    /// Refuses the requests that have waited too long, and closes the clients that were idle too long.
    func expire() {
        while let oldest = waiting.first, worker.loop.now - oldest.since > Self.queueTimeout {
            waiting.removeFirst()
            oldest.completion(nil)
        }
        while let oldest = idle.first, worker.loop.now - oldest.since > Self.idleTimeout {
            closeOldestIdleClient()
        }
    }

    private func hasCapacity(for caller: Caller) -> Bool {
        guard leased.count < capacity else { return false }
        let leasedToUser = leased.count { $0.requester.principal == caller.login.principal }
        return leasedToUser < capacity / 2
    }

    private func takeClient(for caller: Caller) -> UserClient {
        let requester = caller.requester
        let user: UserClient
        // The same principal is not enough: a client's connections keep the groups and the address that ACLs match.
        if let index = idle.lastIndex(where: { $0.user.requester == requester && $0.user.signer == caller.signer }) {
            user = idle.remove(at: index).user
        } else {
            user = UserClient(for: caller, on: worker)
        }
        leased.append(user)
        if leased.count + idle.count > capacity { closeOldestIdleClient() }
        return user
    }

    private func closeOldestIdleClient() {
        let oldest = idle.removeFirst()
        oldest.user.close()
    }
}
