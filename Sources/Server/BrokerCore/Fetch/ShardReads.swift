import MartletBytes
import MartletKafkaProtocol
import MartletPartitions

/// What one fetch wants to read from the partitions of one other shard. It goes there as one message, and the results come back as one.
struct ShardReads: Sendable {
    struct Partition: Sendable {
        /// The place of the partition among the reads of the fetch.
        let index: Int
        let topicID: UUID
        let wanted: FetchPartition
        /// The bytes that the response has space for.
        let budget: Int
    }

    let partitions: [Partition]
    let options: FetchOptions
    let rack: Name?
    let copies: FetchCopies
    /// No further records are read once those that have to be copied reach so many bytes.
    let copyLimit: Int

    /// Reads on the shard that owns the partitions.
    ///
    /// - Parameter completion: receives a result for each of `partitions`, at once unless one needs the disk.
    func read(on host: PartitionHost, completion: @escaping ([FetchedPartition]) -> Void) {
        var results: [FetchedPartition] = []
        results.reserveCapacity(partitions.count)
        var diskReads: [(position: Int, read: PendingRead)] = []
        var bytes = 0
        var copiedBytes = 0
        for position in partitions.indices {
            results.append(FetchedPartition(index: partitions[position].wanted.index))
            let budget = copiedBytes < copyLimit ? max(partitions[position].budget - bytes, 0) : 0
            let pending = read(
                partitions[position], on: host, budget: budget, isFirst: bytes == 0, into: &results[position])
            if let pending { diskReads.append((position, pending)) }
            bytes += results[position].byteCount
            copiedBytes += results[position].copiedBytes
        }
        guard !diskReads.isEmpty else {
            completion(results)
            return
        }
        finish(diskReads, results: results, completion: completion)
    }

    /// - Parameter isFirst: whether this shard has read no records from the earlier partitions.
    private func read(
        _ partition: Partition, on host: PartitionHost, budget: Int, isFirst: Bool, into fetched: inout FetchedPartition
    ) -> PendingRead? {
        switch host.topics.served(partition.topicID, partition.wanted.index, mustLead: false) {
        case .success(let hosted):
            // The first partition is never left out. Otherwise a faster shard could use up the limit of every response.
            let sharedCopies = partition.index == 0 ? nil : copies
            // This shard cannot know whether its first records will be the first of the response. If they do not fit, the fetch leaves them out.
            let reader = hosted.reader(
                partition.wanted, options, budget: budget, atLeastOneBatch: isFirst, copies: sharedCopies)
            return reader.read(into: &fetched, rack: rack)
        case .failure(let refused):
            fetched.header.errorCode = refused.error
            return nil
        }
    }

    private func finish(
        _ diskReads: [(position: Int, read: PendingRead)], results: [FetchedPartition],
        completion: @escaping ([FetchedPartition]) -> Void
    ) {
        var results = results
        var outstanding = diskReads.count
        for (position, read) in diskReads {
            read.finish { fetched in
                results[position] = fetched
                outstanding -= 1
                if outstanding == 0 { completion(results) }
            }
        }
    }
}
