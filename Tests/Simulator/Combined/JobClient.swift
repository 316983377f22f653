import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRecords
import MartletRuntime

/// The requests of a `SharePositionWorkload`, each for one partition. A call that fails throws `NotYet`.
struct JobClient {
    private static let member = "worker"

    let client: SiteClient
    private let group: String
    private let topicID: UUID

    init(_ client: SiteClient, topic: String, group: String) throws {
        let id: UUID? = try client.call { links, done in
            links.client.describeCluster(topics: [topic]) { done($0.map { $0.topics[topic]?.id }) }
        }
        guard let id else { throw NotYet("\(topic) is not known") }
        self.client = client
        self.group = group
        topicID = id
    }

    /// Each call has its own producer, because a log that loses records also loses a producer's sequence numbers.
    func write(_ jobs: Range<Int>, to partition: TopicPartition) throws {
        try client.call { (links, done: @escaping (Result<Void, ClientError>) -> Void) in
            var configuration = ProducerConfiguration()
            configuration.deliveryTimeout = .seconds(4)
            configuration.metadataTimeout = .seconds(4)
            let producer = Producer(client: links.client, configuration: configuration)
            var outcome = Result<Void, ClientError>.success(())
            for job in jobs {
                let record = ProducerRecord(
                    topic: partition.topic, partition: partition.partition, key: nil, value: [],
                    headers: [RecordHeader(key: "number", value: Array("\(job)".utf8))])
                producer.send(record) { result in
                    if case .failure(let error) = result { outcome = .failure(error) }
                }
            }
            producer.flush {
                producer.close()
                done(outcome)
            }
        }
    }

    /// Acquires jobs without a session, as the HTTP API does.
    func take(from partition: TopicPartition, atMost count: Int32) throws -> [CommittedRead.Row] {
        var wanted = ShareFetchRequest.FetchPartition()
        wanted.partitionIndex = partition.partition
        var topic = ShareFetchRequest.FetchTopic()
        topic.topicId = topicID
        topic.partitions = [wanted]
        var request = ShareFetchRequest()
        request.groupId = group
        request.memberId = Self.member
        request.isSessionless = true
        request.shareAcquireMode = 1
        request.maxRecords = count
        request.maxBytes = 1 << 20
        request.maxWaitMs = 100
        request.topics = [topic]
        let response: ShareFetchResponse = try client.call { [request] in
            $0.client.send(request, to: .leader(partition), completion: $1)
        }
        let rows = response.responses.flatMap(\.partitions)
        try check([response.errorCode] + rows.map(\.errorCode))
        return try rows.flatMap(acquiredJobs)
    }

    func acknowledge(_ offsets: [Int64], in partition: TopicPartition, as type: AcknowledgeType) throws {
        guard !offsets.isEmpty else { return }
        var row = ShareAcknowledgeRequest.AcknowledgePartition()
        row.partitionIndex = partition.partition
        for offset in offsets {
            var batch = ShareAcknowledgeRequest.AcknowledgementBatch()
            batch.firstOffset = offset
            batch.lastOffset = offset
            batch.acknowledgeTypes = [type.rawValue]
            row.acknowledgementBatches.append(batch)
        }
        var topic = ShareAcknowledgeRequest.AcknowledgeTopic()
        topic.topicId = topicID
        topic.partitions = [row]
        var request = ShareAcknowledgeRequest()
        request.groupId = group
        request.memberId = Self.member
        request.isSessionless = true
        request.topics = [topic]
        let response: ShareAcknowledgeResponse = try client.call { [request] in
            $0.client.send(request, to: .leader(partition), completion: $1)
        }
        try check([response.errorCode] + response.responses.flatMap(\.partitions).map(\.errorCode))
    }

    /// Does what `martlet group reset-offsets` does for one partition.
    func reset(_ partition: TopicPartition, to offset: Int64) throws {
        let errors: [ClientError] = try client.call { [group] links, done in
            let groups = links.client.admin.groups
            groups.planReset(
                of: group, in: [], to: .listed([partition: offset]),
                completion: { result in
                    switch result {
                    case .failure(let error): done(.failure(error))
                    case .success(.failure(let refusal)):
                        done(.failure(ClientError(.broker(.invalidRequest), "\(refusal)")))
                    case .success(.success(let plan)): groups.reset(by: plan, completion: done)
                    }
                })
        }
        if let error = errors.first { throw NotYet(error.message) }
    }

    /// The number of unfinished jobs.
    func lag(of partition: TopicPartition) throws -> Int64 {
        let all = try client.progress(ofShareGroup: group)
        guard let waiting = all[partition]?.waiting, let details = all[partition]?.details else {
            throw NotYet("\(group) has no lag in \(partition)")
        }
        return waiting + details.inFlight + details.retrying
    }

    private func check(_ errorCodes: [ErrorCode]) throws {
        guard let code = errorCodes.first(where: { $0 != .none }) else { return }
        client.post { $0.client.refreshMetadata() }
        throw NotYet("\(code)")
    }

    private func acquiredJobs(in row: ShareFetchResponse.PartitionData) throws -> [CommittedRead.Row] {
        var jobs: [CommittedRead.Row] = []
        try row.records.withUnsafeBytes { bytes in
            var batches = RecordBatches(bytes)
            while let batch = try batches.next() { jobs += try CommittedRead.rows(of: batch) }
        }
        return jobs.filter { job in
            row.acquiredRecords.contains { $0.firstOffset <= job.offset && job.offset <= $0.lastOffset }
        }
    }
}
