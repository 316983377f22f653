import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Gets every refused write of one shard's connections, and passes it on to the log, DescribeUsage and the metrics.
///
/// Some producers ignore errors, so that only the broker can tell their users of the lost records.
final class RefusedWriteMonitor {
    private static let maximumClosedProducers = 1_024

    private let loop: EventLoop
    private let log = Logger(label: "broker")
    private var table = RefusedWriteTable()
    private var totalCount: Int64 = 0
    /// The clients of connections that have produced and then closed, by the numbers of their sessions.
    ///
    /// 1. A producer sends a batch with acks=0, and disconnects.
    /// 2. The partition's shard refuses the batch.
    /// 3. The outcome arrives here, where no session says any more whose batch it was.
    private var closedProducers = RecentlyUsed<UInt64, RefusedWriteTable.Client>(capacity: maximumClosedProducers)

    init(loop: EventLoop) { self.loop = loop }

    // MARK: Recording

    func record(_ write: RefusedWrite, of client: RefusedWriteTable.Client) {
        if table.isEmpty { scheduleMaintenance() }
        totalCount += 1
        table.add(write, of: client, at: loop.now)
    }

    func record(_ write: RefusedWrite, ofClosedSession number: UInt64) {
        let client = closedProducers.use(number)
        if let client { record(write, of: client) }
    }

    func producerClosed(_ session: ClientSession) {
        closedProducers.set(session.identity.number, RefusedWriteTable.Client(session))
    }

    /// The timer runs exactly while the table has entries.
    private func scheduleMaintenance() {
        loop.schedule(after: .seconds(1)) { [self] in
            logDueEntries()
            table.expire(at: loop.now)
            if !table.isEmpty { scheduleMaintenance() }
        }
    }

    // MARK: Reporting

    func logDueEntries() {
        let lines = table.takeLines(at: loop.now)
        for entry in lines {
            let row = describe(entry)
            log.warning(
                "refused a write",
                metadata: [
                    "client": "\(row.clientId)", "user": "\(row.principal)", "address": "\(row.host)",
                    "topic": "\(row.topic ?? "")", "error": "\(entry.last.error)", "reason": "\(row.reason)",
                    "count": LogValue(entry.unloggedCount),
                ])
        }
    }

    /// - Parameter owner: whose refusals are returned; nil for everybody's.
    func describeEntries(of owner: Principal?) -> [DescribeUsageResponse.RefusedWrites] {
        table.entries.filter { owner == nil || $0.client.origin.principal == owner }.map(describe)
    }

    private func describe(_ entry: RefusedWriteTable.Entry) -> DescribeUsageResponse.RefusedWrites {
        DescribeUsageResponse.RefusedWrites(
            clientId: entry.client.id, principal: entry.client.origin.principal.description.clippedForAudit,
            host: entry.client.origin.host, topic: entry.last.topic, lastError: entry.last.error.rawValue,
            reason: entry.last.reason, count: entry.count, ageMs: (loop.now - entry.lastRefusedAt).milliseconds)
    }

    func metrics(topics: TopicTable) -> RefusedWriteMetrics {
        var metrics = RefusedWriteMetrics(totalCount: totalCount)
        for entry in table.entries {
            // A client could invent any number of names, so only an existing topic gets a series.
            var label = BrokerReport.others
            if let name = entry.last.topic, topics[name]?.metrics.hasOwnSeries == true { label = name }
            let series = RefusedWriteMetrics.Series(topic: label, error: entry.last.error.description)
            metrics.agesMs.append((series, (loop.now - entry.lastRefusedAt).milliseconds))
        }
        return metrics
    }
}

extension RefusedWriteTable.Client {
    fileprivate init(_ session: ClientSession) {
        let origin = RefusedWriteTable.Origin(principal: session.identity.principal, host: session.identity.access.host)
        self.init(origin: origin, id: session.usage.activity.clientID)
    }
}

extension ClientSession {
    /// Tells operators that a write of this connection's client was refused.
    package func report(_ write: RefusedWrite) {
        environment.refusedWrites.record(write, of: RefusedWriteTable.Client(self))
    }
}
