import MartletClient

extension StreamTask {
    /// Compares each store that has never had an entry here with a signature of its other partitions. Call it after `verifyStores`.
    ///
    /// An instance with only such partitions would otherwise sign them with a changed meaning. Neither the changed topology nor the
    /// former one would fit all partitions then.
    ///
    /// - Throws: `incompatibleTopic` if another partition was written with another meaning.
    func verifyBlankStores(client: KafkaClient) async throws {
        for keeper in signatures where keeper.isBlank {
            guard let signature = try await firstSignature(in: keeper.otherPartitions, client: client) else { continue }
            try await keeper.verify(signature)
        }
    }

    private func firstSignature(in partitions: [TopicPartition], client: KafkaClient) async throws -> StoreSignature? {
        guard !partitions.isEmpty else { return nil }
        var reading = client.configuration.consumer
        reading.isolation = .readCommitted
        reading.offsetReset = .earliest
        reading.start = .earliest
        let value: [UInt8]? = try await client.withConsumer(
            .partitions(partitions, untilEnd: true), configuration: reading
        ) { consumer in
            for try await event in consumer.events {
                guard case .records(let batch) = event else { continue }
                for record in batch where record.key == StoreKey.signature { return record.value }
                await Task.yield()
            }
            return nil
        }
        return try value.map { try StoreSignature(entry: Entry(changelogValue: $0)) }
    }
}
