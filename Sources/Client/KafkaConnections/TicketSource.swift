import MartletKerberos
import MartletNetworking
import MartletSASL

/// Gets Kerberos tickets for the connections of one event loop, without blocking it.
final class TicketSource {
    typealias Outcome = Result<ServiceTicket, LinkFailure>

    /// How long a connection waits for the KDC. The request goes on, and a later connection gets its ticket.
    private static let timeoutSeconds: Int64 = 5
    private static let shortestRenewalWaitMs: Int64 = 1_000

    private let store: TicketStore
    private let eventLoop: any EventLoopProtocol
    /// The hosts whose tickets have a timer for their renewal.
    private var renewing: Set<String> = []

    init(_ store: TicketStore, on eventLoop: any EventLoopProtocol) {
        self.store = store
        self.eventLoop = eventLoop
    }

    func get(for host: String, completion: @escaping (Outcome) -> Void) {
        var pending: ((Outcome) -> Void)? = completion
        let timer = eventLoop.schedule(after: .seconds(Self.timeoutSeconds)) {
            pending.take()?(.failure(.passing("the KDC of Kerberos has not responded within \(Self.timeoutSeconds) s")))
        }
        let reply = eventLoop.expect { [self] (outcome: TicketStore.Outcome) in
            eventLoop.cancel(timer)
            if case .success(let ticket) = outcome { scheduleRenewal(of: ticket, for: host) }
            pending.take()?(outcome.mapError { LinkFailure(description: "\($0)", isRefusal: !$0.isTemporary) })
        }
        store.get(for: host, now: eventLoop.wallTime, reply: reply)
    }

    /// The broker on this host has refused its ticket.
    func forget(for host: String) { store.discard(for: host, now: eventLoop.wallTime) }

    /// Asks the store again when the ticket is due, which makes the store replace it.
    ///
    /// A connection may last for days without another login. The ticket-granting ticket in a ticket cache would end meanwhile,
    /// and can be renewed only before that.
    private func scheduleRenewal(of ticket: ServiceTicket, for host: String) {
        guard !renewing.contains(host) else { return }
        renewing.insert(host)
        let untilDue = store.renewalTime(of: ticket) - eventLoop.wallTime
        let waitMs = max(untilDue.milliseconds, store.login.renewal.minimumIntervalMs, Self.shortestRenewalWaitMs)
        eventLoop.schedule(after: .milliseconds(waitMs)) { [weak self] in
            self?.renewing.remove(host)
            self?.get(for: host) { _ in }
        }
    }
}
