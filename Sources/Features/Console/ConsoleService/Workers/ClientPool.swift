import Authorization
import BrokerCore
import KafkaClientCore
import Metadata
import Runtime

/// Lends each request a client of its user, and so limits how many requests run at a time. One user gets at most half of them.
final class ClientPool {
    /// Long, because each new client that writes leaves a producer id in the partitions.
    private static let idleTimeout = Interval.seconds(300)
    /// A sender that has given up must not have its records written much later.
    private static let queueTimeout = Interval.seconds(10)
    /// A client that knows more topics and groups holds too much memory to be kept.
    private static let maximumKnownNames = 200

    private unowned let worker: ConsoleWorker
    private let capacity: Int
    private let queueLimit: Int
    private var leased: [UserClient] = []
    /// The last one was used last.
    private var idle: [(user: UserClient, since: MonotonicTime)] = []
    private var waiting: [(caller: Caller, since: MonotonicTime, start: (UserClient?) -> Void)] = []

    /// - Parameter queueLimit: how many requests of one user may wait.
    init(_ worker: ConsoleWorker, capacity: Int, queueLimit: Int) {
        (self.worker, self.capacity, self.queueLimit) = (worker, capacity, queueLimit)
    }

    /// Calls `start` now or later; with nil if too many wait, or the request has waited too long.
    func lease(for caller: Caller, start: @escaping (UserClient?) -> Void) {
        if hasCapacity(for: caller) { return start(take(for: caller)) }
        guard waiting.count(where: { $0.caller.login.principal == caller.login.principal }) < queueLimit else {
            return start(nil)
        }
        waiting.append((caller, worker.loop.now, start))
    }

    func release(_ user: UserClient, isReusable: Bool) {
        leased.removeAll { $0 === user }
        if isReusable, user.client.knownNameCount <= Self.maximumKnownNames {
            idle.append((user, worker.loop.now))
        } else {
            user.close()
        }
        guard let place = waiting.firstIndex(where: { hasCapacity(for: $0.caller) }) else { return }
        let next = waiting.remove(at: place)
        next.start(take(for: next.caller))
    }

    func expire() {
        while let oldest = waiting.first, worker.loop.now - oldest.since > Self.queueTimeout {
            waiting.removeFirst().start(nil)
        }
        while let oldest = idle.first, worker.loop.now - oldest.since > Self.idleTimeout {
            idle.removeFirst().user.close()
        }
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
