import MartletAdminCore
import MartletCommandSession
import MartletDeclarations
import MartletKafkaClientCore
import MartletKafkaProtocol

extension [Change] {
    /// The changes in their order, divided into what one request can make.
    var batches: [ArraySlice<Change>] {
        var batches: [ArraySlice<Change>] = []
        var rest = self[...]
        while !rest.isEmpty {
            let batch = rest.firstBatch
            batches.append(batch)
            rest = rest.dropFirst(batch.count)
        }
        return batches
    }
}

extension ArraySlice<Change> {
    private static let topicsPerRequest = 200
    /// Well below what a broker accepts in one request, and opens within that request's timeout.
    private static let partitionsPerRequest = 1_000
    /// What a topic is assumed to get if it leaves the number to the brokers.
    private static let assumedPartitions = 100

    /// The first changes, as far as one request can make them: several new topics, or any one change. New topics do not
    /// depend on each other.
    fileprivate var firstBatch: ArraySlice<Change> {
        var count = 0
        var partitions = 0
        for change in prefix(Self.topicsPerRequest) {
            guard let topic = change.action.newTopic else { break }
            partitions += topic.partitionCount.map(Int.init) ?? Self.assumedPartitions
            if partitions > Self.partitionsPerRequest { break }
            count += 1
        }
        return prefix(Swift.max(count, 1))
    }
}

extension Change.Action {
    fileprivate var newTopic: NewTopic? {
        guard case .createTopic(let declared) = self else { return nil }
        return NewTopic(declared)
    }
}

extension NewTopic {
    init(_ declared: TopicDeclaration) {
        self.init(
            name: declared.name, partitionCount: declared.partitionCount, replicationFactor: declared.replicationFactor,
            configuration: declared.settings.sorted { $0.key < $1.key })
    }
}

extension ChangeSender {
    typealias Results = [Result<Void, ClientError>]

    /// Sends one of `batches`, and returns a result for each change.
    ///
    /// - Throws: only if the session ends.
    func send(_ batch: ArraySlice<Change>, validateOnly: Bool) throws -> Results {
        guard batch.count == 1 else {
            return try create(batch.compactMap(\.action.newTopic), validateOnly: validateOnly)
        }
        do {
            try send(batch[batch.startIndex].action, validateOnly: validateOnly)
            return [.success(())]
        } catch let error as ClientError {
            return [.failure(error)]
        }
    }

    /// A quota may let only some of the topics pass. The others are sent again for as long as that makes progress.
    private func create(_ topics: [NewTopic], validateOnly: Bool) throws -> Results {
        var results = Results(repeating: .success(()), count: topics.count)
        var pending = Array(topics.indices)
        while true {
            let sent = pending.map { topics[$0] }
            let outcomes = try session.wait {
                session.admin.topics.create(sent, validateOnly: validateOnly, completion: $0)
            }
            for (index, outcome) in zip(pending, outcomes) { results[index] = outcome.result.map { _ in } }
            pending.removeAll { results[$0].error?.code != .broker(.throttlingQuotaExceeded) }
            if pending.isEmpty || pending.count == sent.count { return results }
        }
    }
}

extension Result<Void, ClientError> {
    var error: ClientError? { if case .failure(let error) = self { error } else { nil } }
}
