import MartletAuthorization
import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// DescribeUsage, version 0: Martlet's own API for sizes, rates, connections and refused writes.
///
/// It refuses nothing, but leaves out the topics that the client may not describe. Without the permission to describe
/// the cluster it also leaves out the history, the disks, the refused connections, and the connections and refused writes of other users.
enum DescribeUsageHandler {
    private typealias Response = DescribeUsageResponse

    static func handle(_ context: RequestContext, monitor: UsageService) throws {
        var request = try context.decode(DescribeUsageRequest.self, maximumElements: context.limits.topics)
        let owner = context.sees(.describe, on: .cluster) ? nil : context.principal
        if owner != nil { request.includeBroker = false }
        let entries =
            if let names = request.topics {
                Set(names).compactMap { context.topics[$0] }
            } else {
                Array(context.topics.entries)
            }
        let respond: (Response) -> Void = context.respondLater()
        let described = ResultCollector<Response.TopicUsage?>(count: entries.count) { [request] rows in
            let topics = rows.compactMap(\.self)
            collectReports(on: topics.map(\.topicId), request: request, owner: owner, from: monitor) { reports in
                var response = merge(reports, into: topics, context: context)
                if request.includeRefusedWrites {
                    response.refusedWrites = refusedWrites(in: reports, context: context)
                }
                if request.includeBroker {
                    addDisks(to: response, reports: reports, context: context, completion: respond)
                } else {
                    respond(response)
                }
            }
        }
        context.forEachInSlices(entries) { index, entry in
            let isVisible = context.sees(.describe, on: .topic(entry.name))
            described.put(isVisible ? describe(entry) : nil, at: index)
        }
    }

    private static func collectReports(
        on topics: [UUID], request: DescribeUsageRequest, owner: Principal?, from monitor: UsageService,
        completion: @escaping ([UsageService.Report]) -> Void
    ) {
        monitor.peers.callAll(
            awaiting: { (service, reply: @escaping (UsageService.Report) -> Void) in
                service.findRecordsEnds(in: request.includePartitions ? topics : []) {
                    reply(service.report(on: topics, request: request, owner: owner))
                }
            }, completion: completion)
    }

    private static func describe(_ entry: TopicEntry) -> Response.TopicUsage {
        let routes = entry.partitions
        var row = Response.TopicUsage(
            name: entry.name, topicId: entry.id, isInternal: entry.isInternal, partitionCount: Int32(routes.count),
            replicationFactor: routes.isEmpty ? 0 : .max)
        for index in routes.indices {
            let replicas = routes[index].state.establishedReplicaCount
            row.replicationFactor = min(row.replicationFactor, Int32(replicas))
            if routes[index].state.isUnderReplicated { row.underReplicated += 1 }
            if routes[index].state.leader == .none { row.offline += 1 }
        }
        return row
    }

    private static func merge(
        _ reports: [UsageService.Report], into topics: [Response.TopicUsage], context: RequestContext
    ) -> Response {
        var response = Response(topics: topics)
        for report in reports {
            for (index, part) in report.topics.enumerated() { response.topics[index].add(part) }
        }
        response.history = reports.flatMap(\.history).merged
        response.refusedConnections = reports.flatMap(\.refusedConnections)
        let clients = reports.flatMap(\.clients)
        let usedTopics = Set(clients.flatMap { $0.writes + $0.reads })
        let visible = usedTopics.filter(context.access.visibility(of: .topic))
        response.clients = clients.map { client in
            var client = client
            client.writes = client.writes.filter(visible.contains)
            client.reads = client.reads.filter(visible.contains)
            return client
        }
        return response
    }

    private static func refusedWrites(
        in reports: [UsageService.Report], context: RequestContext
    ) -> [Response.RefusedWrites] {
        let isVisible = context.access.visibility(of: .topic)
        return reports.flatMap(\.refusedWrites).filter { $0.topic.map(isVisible) ?? true }
    }

    private static func addDisks(
        to response: Response, reports: [UsageService.Report], context: RequestContext,
        completion: @escaping (Response) -> Void
    ) {
        let host = context.shard.partitions
        let broker = context.view.context
        let paths = broker.directoryPaths
        context.shard.loop.run(on: broker.pool, job: broker.readDirectorySpaces) { spaces in
            var response = response
            response.disks = paths.indices.map { index in
                let size = reports.reduce(0) { $0 + $1.directoryBytes[index] }
                var disk = Response.DiskUsage(
                    path: paths[index], isFailed: host.isFailed(DirectoryIndex(index)), size: size)
                if let space = spaces[index] {
                    disk.totalBytes = space.total
                    disk.usableBytes = space.usable
                }
                return disk
            }
            completion(response)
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
        if part.leaderRemoteBytes >= 0 { leaderRemoteBytes = max(leaderRemoteBytes, 0) + part.leaderRemoteBytes }
        restorePointAgeMs = max(restorePointAgeMs, part.restorePointAgeMs)
    }
}
