import Authorization
import Bytes
import Files
import KafkaMessages
import KafkaProtocol
import LogStorage
import Metadata
import Partitions
import Runtime

/// DescribeUsage, version 0: Martlet's own API for sizes, rates and connections.
///
/// It refuses nothing, but leaves out the topics that the client may not describe. Without the right to describe the cluster it
/// also leaves out the history, the disks and the connections of other users.
enum DescribeUsageHandler {
    private typealias Response = DescribeUsageResponse

    static func handle(_ context: RequestContext, _ monitor: UsageMonitor) throws {
        var request = try context.decode(DescribeUsageRequest.self, maximumElements: context.limits.topics)
        let owner = context.sees(.describe, .cluster) ? nil : context.principal
        if owner != nil { request.includeBroker = false }
        let entries = request.topics.map { Set($0).compactMap { context.topics[$0] } } ?? Array(context.topics.entries)
        let respond: (Response) -> Void = context.respondLater()
        let described = ResultCollector<Response.TopicUsage?>(count: entries.count) { [request] rows in
            let topics = rows.compactMap(\.self)
            monitor.peers.callAll {
                $0.report(on: topics.map(\.topicId), request, owner: owner)
            } then: { reports in
                let response = merge(reports, into: topics, context)
                if request.includeBroker {
                    addDisks(to: response, reports, context, then: respond)
                } else {
                    respond(response)
                }
            }
        }
        context.forEachInSlices(entries) { place, entry in
            described.put(context.sees(.describe, .topic(entry.name)) ? describe(entry) : nil, at: place)
        }
    }

    private static func describe(_ entry: TopicEntry) -> Response.TopicUsage {
        var row = Response.TopicUsage()
        (row.name, row.topicId, row.isInternal) = (entry.name, entry.id, entry.isInternal)
        let routes = entry.partitions
        (row.partitionCount, row.replicationFactor) = (Int32(routes.count), routes.isEmpty ? 0 : .max)
        for index in routes.indices {
            let replicas = routes[index].state.replicas.count
            row.replicationFactor = min(row.replicationFactor, Int32(replicas))
            if routes[index].state.inSyncReplicas.count < replicas { row.underReplicated += 1 }
            if routes[index].state.leader == .none { row.offline += 1 }
        }
        return row
    }

    private static func merge(
        _ reports: [UsageMonitor.Report], into topics: [Response.TopicUsage], _ context: RequestContext
    ) -> Response {
        var response = Response()
        response.topics = topics
        for report in reports {
            for (place, part) in report.topics.enumerated() { response.topics[place].add(part) }
        }
        response.history = reports.flatMap(\.history).merged
        let clients = reports.flatMap(\.clients)
        let visible = Set(clients.flatMap { $0.writes + $0.reads }).filter(context.access.visibility(of: .topic))
        response.clients = clients.map {
            var client = $0
            (client.writes, client.reads) = ($0.writes.filter(visible.contains), $0.reads.filter(visible.contains))
            return client
        }
        return response
    }

    private static func addDisks(
        to response: Response, _ reports: [UsageMonitor.Report], _ context: RequestContext,
        then: @escaping (Response) -> Void
    ) {
        let host = context.shard.partitions
        let (paths, files) = (host.environment.directories.map(\.path), host.environment.fileSystem)
        context.shard.loop.run(patientlyOn: host.environment.pool, job: { paths.map { try? files.space($0) } }) {
            spaces in
            var response = response
            response.disks = paths.indices.map { index in
                var disk = Response.DiskUsage()
                (disk.path, disk.isFailed) = (paths[index], host.isFailed(DirectoryIndex(index)))
                disk.size = reports.reduce(0) { $0 + $1.directoryBytes[index] }
                if let space = spaces[index] { (disk.totalBytes, disk.usableBytes) = space }
                return disk
            }
            then(response)
        }
    }
}

extension DescribeUsageResponse.TopicUsage {
    fileprivate mutating func add(_ part: Self) {
        replicaCount += part.replicaCount
        replicaBytes += part.replicaBytes
        leaderCount += part.leaderCount
        leaderBytes += part.leaderBytes
        leaderRecords &+= part.leaderRecords
        rates.add(part.rates)
        partitions += part.partitions
    }
}
