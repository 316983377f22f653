import Authorization
import BrokerCore
import KafkaClientCore
import Metadata
import Runtime

/// Lends each request a client of its user, and so limits how many requests run at a time. One user gets at most half of them.
final class ClientPool {
    /// Long, because each new client that writes leaves a producer id in the partitions.
    private static let idleTimeout = Interval.seconds(300)
    /// A client that knows more topics holds too much memory to be kept.
    private static let maximumKnownTopics = 200

    private unowned let worker: ConsoleWorker
    private let capacity: Int
    private let queueLimit: Int
    private var leased: [UserClient] = []
    /// The last one was used last.
    private var idle: [(user: UserClient, since: MonotonicTime)] = []
    private var waiting: [(caller: Caller, start: (UserClient) -> Void)] = []

    /// - Parameter queueLimit: how many requests of one user may wait.
    init(_ worker: ConsoleWorker, capacity: Int, queueLimit: Int) {
        (self.worker, self.capacity, self.queueLimit) = (worker, capacity, queueLimit)
    }

    /// Calls `start` now or later. Returns false instead if too many wait.
    func lease(for caller: Caller, start: @escaping (UserClient) -> Void) -> Bool {
        if hasCapacity(for: caller) {
            start(take(for: caller))
            return true
        }
        guard waiting.count(where: { $0.caller.login.principal == caller.login.principal }) < queueLimit else { return false }
        waiting.append((caller, start))
        return true
    }

    func release(_ user: UserClient, isReusable: Bool) {
        leased.removeAll { $0 === user }
        if isReusable, user.client.metadata.topics.count <= Self.maximumKnownTopics {
            idle.append((user, worker.loop.now))
        } else {
            user.close()
        }
        guard let place = waiting.firstIndex(where: { hasCapacity(for: $0.caller) }) else { return }
        let next = waiting.remove(at: place)
        next.start(take(for: next.caller))
    }

    func closeIdleClients() {
        while let oldest = idle.first, worker.loop.now - oldest.since > Self.idleTimeout { idle.removeFirst().user.close() }
    }

    private func hasCapacity(for caller: Caller) -> Bool {
        leased.count < capacity && leased.count { $0.requester.principal == caller.login.principal } < capacity / 2
    }

    private func take(for caller: Caller) -> UserClient {
        let requester = caller.requester
        let known = idle.lastIndex { $0.user.requester == requester && $0.user.signer == caller.signer }
        let user = known.map { idle.remove(at: $0).user } ?? UserClient(for: caller, worker)
        leased.append(user)
        if leased.count + idle.count > capacity { idle.removeFirst().user.close() }
        return user
    }
}
