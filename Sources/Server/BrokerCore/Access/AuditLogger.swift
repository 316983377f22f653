import Bytes
import MartletConfiguration
import MartletLogging
import Runtime

/// How many logins and refusals a shard has seen.
struct AuditCounts: Sendable {
    var logins = 0
    var failedLogins = 0
    var refusals = 0
    var toleratedRefusals = 0
}

/// One shard's part of the audit. Each shard counts equal logins and refusals, and the first shard collects the counts
/// a second later. Changes go to the first shard at once.
package final class AuditLogger {
    /// Whether the audit has a file or a topic. If not, only refusals and failed logins are written, to the broker's log.
    package let isComplete: Bool
    /// Set on the first shard.
    var queues: [AuditQueue] = []
    private(set) var counts = AuditCounts()
    private let loop: EventLoop
    private let nodeID: NodeID
    private let peers: Peers<AuditLogger>
    private var tally = AuditTally()
    private var isCollectionDue = false

    init(_ loop: EventLoop, _ context: BrokerContext, _ peers: Peers<AuditLogger>) {
        (self.loop, self.peers, nodeID) = (loop, peers, context.nodeID)
        isComplete = context.configuration.settings.auditFile != nil || context.configuration.settings.auditTopic != nil
    }

    package func count(_ event: AuditEvent, by client: AuditedClient) {
        switch event {
        case .loggedIn:
            counts.logins += 1
            guard isComplete else { return }
        case .loginFailed: counts.failedLogins += 1
        case .refused(_, isEnforced: true): counts.refusals += 1
        case .refused(_, isEnforced: false): counts.toleratedRefusals += 1
        case .changed, .flood: preconditionFailure("only logins and refusals are counted")
        }
        if tally.lines.isEmpty { peers.send(0) { $0.collectSoon() } }
        tally.add(AuditLine(event: event, client: client, time: loop.wallClockMs))
    }

    package func write(_ changes: [AuditEvent], by client: AuditedClient) {
        let lines = changes.map { AuditLine(event: $0, client: client, time: loop.wallClockMs) }
        if !lines.isEmpty { peers.send(0) { $0.write(lines) } }
    }

    /// Called on the first shard when the last connection has ended. `then` runs when every line is written somewhere.
    package func close(then: @escaping () -> Void) {
        guard isComplete || isCollectionDue else { return then() }
        collect { [self] in
            let closed = ResultCollector<Void>(count: queues.count) { _ in then() }
            for (place, queue) in queues.enumerated() { queue.close { closed.put((), at: place) } }
        }
    }

    private func collectSoon() {
        guard !exchange(&isCollectionDue, with: true) else { return }
        loop.schedule(after: .seconds(1)) { [self] in collect {} }
    }

    private func collect(then: @escaping () -> Void) {
        isCollectionDue = false
        peers.callAll(
            { exchange(&$0.tally, with: AuditTally()).lines },
            then: { [self] lists in
                var all = AuditTally()
                for line in lists.joined() { all.add(line) }
                write(all.lines.sorted { $0.time < $1.time })
                then()
            })
    }

    private func write(_ lines: [AuditLine]) {
        guard isComplete else {
            for line in lines { Logger(label: "audit").info(line.event.name, metadata: line.metadata(on: nodeID)) }
            return
        }
        let texts = lines.map { $0.json(on: nodeID) }
        for queue in queues { queue.add(texts) }
    }
}
