import MartletBytes
import MartletConfiguration
import MartletLogging
import MartletRuntime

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
    /// Whether the audit has a file or a topic. If not, only refusals and failed logins are written, to the broker's
    /// log.
    package let isComplete: Bool
    /// A queue for each sink. Only the first shard has them.
    var queues: [AuditQueue] = []
    private(set) var counts = AuditCounts()
    private let loop: EventLoop
    private let nodeID: NodeID
    private let peers: Peers<AuditLogger>
    private var tally = AuditTally()
    private var isCollectionDue = false

    init(loop: EventLoop, context: BrokerContext, peers: Peers<AuditLogger>) {
        self.loop = loop
        self.peers = peers
        nodeID = context.nodeID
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
        tally.add(AuditLine(event: event, client: client, time: loop.wallTime.timestamp))
    }

    package func write(_ changes: [AuditEvent], by client: AuditedClient) {
        let lines = changes.map { AuditLine(event: $0, client: client, time: loop.wallTime.timestamp) }
        if !lines.isEmpty { peers.send(0) { $0.write(lines) } }
    }

    /// Writes the remaining lines to their sinks, or else to the broker's log. Called on the first shard when the last
    /// connection has ended.
    package func close(completion: @escaping () -> Void) {
        guard isComplete || isCollectionDue else {
            completion()
            return
        }
        collect { [self] in
            let closed = ResultCollector<Void>(count: queues.count) { _ in completion() }
            for (index, queue) in queues.enumerated() { queue.close { closed.put((), at: index) } }
        }
    }

    private func collectSoon() {
        guard !isCollectionDue else { return }
        isCollectionDue = true
        loop.schedule(after: .seconds(1)) { [self] in collect {} }
    }

    private func collect(completion: @escaping () -> Void) {
        isCollectionDue = false
        peers.callAll { logger in
            exchange(&logger.tally, with: AuditTally()).lines
        } completion: { [self] linesByShard in
            var all = AuditTally()
            for line in linesByShard.joined() { all.add(line) }
            write(all.lines.sorted { $0.time < $1.time })
            completion()
        }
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
