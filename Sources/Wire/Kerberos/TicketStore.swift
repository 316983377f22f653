import MartletClocks
import MartletNetworking
import MartletSASL
import Synchronization

/// The service tickets of one login, by the host of the broker. All event loops with that login share them.
///
/// No call blocks. Each request to the KDC has a thread of its own, since it may take half a minute. On a pool, it would hold
/// up the resolution of names, and the logins at other brokers whose tickets are still valid.
package final class TicketStore: Sendable {
    package typealias Outcome = Result<ServiceTicket, KerberosError>
    package typealias Reply = @Sendable (Outcome) -> Void

    private static let maximumRequests = 16
    private static let maximumWaitingPerHost = 1_024
    /// A ticket is not used in its last moments, because it has to be valid when it reaches the broker.
    private static let expiryMargin = Interval.seconds(2)
    /// The pause after a failed request, and the least age at which a refused ticket is replaced.
    private static let retryInterval = Interval.seconds(1)

    private struct Entry {
        var ticket: ServiceTicket?
        var failure: KerberosError?
        /// When the last request began.
        var requestedAt = WallTime.distantPast
        /// Those who wait for the request that is under way; nil if there is none.
        var waiting: [Reply]?

        /// False also if the clock has been set back.
        func wasRequested(within interval: Interval, of now: WallTime) -> Bool {
            requestedAt <= now && now < requestedAt + interval
        }
    }

    /// What `get` has to do once it has released the lock.
    private struct Decision {
        /// Nil if the caller waits for a request.
        var outcome: Outcome?
        var startsRequest = false
    }

    package let login: KerberosLogin
    /// The fraction of a ticket's lifetime after which it is replaced. The jitter keeps clients that were started together
    /// from asking the KDC together.
    private let renewalFraction: Double
    private let entries = Mutex<[String: Entry]>([:])

    package init(_ login: KerberosLogin) {
        self.login = login
        renewalFraction = min(login.renewal.windowFactor + .random(in: 0...login.renewal.jitter), 1)
    }

    /// When a ticket is due to be replaced.
    package func renewalTime(of ticket: ServiceTicket) -> WallTime {
        WallTime(timestamp: ticket.startMs + Int64(Double(ticket.endMs - ticket.startMs) * renewalFraction))
    }

    /// Gives `reply` a valid ticket, at once or later on another thread. If that ticket is due, its replacement is requested.
    package func get(for host: String, now: WallTime, reply: @escaping Reply) {
        let decision = entries.withLock { entries in decide(for: host, now: now, reply: reply, in: &entries) }
        if let outcome = decision.outcome { reply(outcome) }
        if decision.startsRequest { startRequest(for: host) }
    }

    /// Drops a ticket that a broker has refused. The broker may have a new key, and no longer the ticket's.
    package func discard(for host: String, now: WallTime) {
        entries.withLock { entries in
            guard let entry = entries[host], !entry.wasRequested(within: Self.retryInterval, of: now) else {
                return
            }
            entries[host]?.ticket = nil
        }
    }

    private func decide(for host: String, now: WallTime, reply: @escaping Reply, in entries: inout [String: Entry])
        -> Decision
    {
        var entry = entries[host] ?? Entry()
        let mayRequest = entry.waiting == nil && entries.values.count { $0.waiting != nil } < Self.maximumRequests
        var decision = Decision()
        if let ticket = entry.ticket, now < WallTime(timestamp: ticket.endMs) - Self.expiryMargin {
            let pause = max(.milliseconds(login.renewal.minimumIntervalMs), Self.retryInterval)
            let isDue = now >= renewalTime(of: ticket) && !entry.wasRequested(within: pause, of: now)
            decision.outcome = .success(ticket)
            decision.startsRequest = isDue && mayRequest
        } else if let failure = entry.failure, entry.wasRequested(within: Self.retryInterval, of: now) {
            return Decision(outcome: .failure(failure))
        } else if mayRequest {
            decision.startsRequest = true
        } else if entry.waiting?.count ?? .max >= Self.maximumWaitingPerHost {
            let failure = KerberosError(kind: .unreachableKDC, reason: "too many logins wait for Kerberos tickets")
            return Decision(outcome: .failure(failure))
        }
        if decision.startsRequest {
            // Hosts that have never given a ticket are forgotten, so that they do not add up.
            entries = entries.filter { _, other in
                other.ticket != nil || other.waiting != nil
                    || other.wasRequested(within: Self.retryInterval, of: now)
            }
            entry.requestedAt = now
            entry.failure = nil
            entry.waiting = []
        }
        if decision.outcome == nil { entry.waiting?.append(reply) }
        entries[host] = entry
        return decision
    }

    private func startRequest(for host: String) {
        do {
            try POSIXThread.detach { [self] in
                let outcome = Outcome { () throws(KerberosError) in try .request(for: .host(host), as: login) }
                finishRequest(for: host, outcome: outcome)
            }
        } catch {
            finishRequest(for: host, outcome: .failure(KerberosError(kind: .temporary, reason: "\(error)")))
        }
    }

    /// After a failure the old ticket stays, and serves until it ends.
    private func finishRequest(for host: String, outcome: Outcome) {
        let waiting = entries.withLock { entries -> [Reply] in
            var entry = entries[host] ?? Entry()
            switch outcome {
            case .success(let ticket): entry.ticket = ticket
            case .failure(let error): entry.failure = error
            }
            let waiting = entry.waiting ?? []
            entry.waiting = nil
            entries[host] = entry
            return waiting
        }
        for reply in waiting { reply(outcome) }
    }
}
