import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking
import MartletTextFormats

/// The transactions that are open in some partitions, compared with what coordinators know of their producers.
package struct TransactionSurvey {
    package struct Row {
        package let open: OpenTransaction
        /// The transactional id that has the producer id, whatever it is doing now.
        package var owner: TransactionDescription?
        /// Whether no coordinator was seen to owe the partition a marker for this producer.
        package var isHanging = true
    }

    /// Ordered by partition and start offset.
    package private(set) var rows: [Row]
    /// Why partitions are missing.
    package private(set) var problems: [ClientError]

    init(_ found: OpenTransactions) {
        rows = found.transactions.map { Row(open: $0) }
        problems = found.problems
    }

    package var hanging: [Row] { rows.filter(\.isHanging) }

    mutating func applyOwners(_ transactions: [TransactionDescription]) {
        let owners = Dictionary(transactions.map { ($0.producerId, $0) }) { first, _ in first }
        for (index, row) in rows.enumerated() where row.isHanging {
            let owner = owners[row.open.producerId]
            rows[index].owner = owner
            rows[index].isHanging = owner?.partitions.contains(row.open.partition) != true
        }
    }

    /// Drops what only seemed to hang, because it ended before its coordinator was asked.
    mutating func confirm(_ found: OpenTransactions) {
        let starts = Dictionary(grouping: found.transactions, by: \.partition).mapValues { Set($0.map(\.startOffset)) }
        rows.removeAll { $0.isHanging && starts[$0.open.partition]?.contains($0.open.startOffset) != true }
        problems += found.problems
    }
}

extension TransactionSurvey.Row {
    package func json(now: WallTime) -> JSON {
        JSON(members: [
            "topic": .string(open.partition.topic), "partition": .integer(open.partition.partition),
            "startOffset": .integer(open.startOffset), "transactionalId": .nullable(owner?.id),
            "producerId": .integer(open.producerId), "producerEpoch": .integer(open.producerEpoch),
            "state": .string(state), "startTimeMs": .nullable(transaction?.startTimeMs),
            "openMs": .nullable(transaction?.age(now: now)), "lastTimestampMs": .nullable(open.lastTimestampMs),
            "client": .nullable(owner?.clientId), "host": .nullable(owner?.clientHost),
        ])
    }

    /// The state and the start of a hanging transaction's owner are those of another transaction.
    package var transaction: TransactionDescription? { isHanging ? nil : owner }

    package var state: String { transaction?.state ?? "Hanging" }
}

extension TransactionAdmin {
    /// Finds the open transactions of a partition, of a topic or of all topics, and which of them hang.
    package func survey(topic: String?, partition: Int32?, completion: @escaping AdminCompletion<TransactionSurvey>) {
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            if let (topic, error) = cluster.topicErrors.first {
                return completion(.failure(ClientError(error, doing: "finding topic \(topic)")))
            }
            guard let partition else { return survey(Set(cluster.allPartitions), completion: completion) }
            guard let chosen = cluster.allPartitions.first(where: { $0.partition == partition }) else {
                let code = ErrorCode.unknownTopicOrPartition
                return completion(.failure(ClientError(code, doing: "finding partition \(partition)")))
            }
            survey([chosen], completion: completion)
        }
        client.describeCluster(topics: topic.map { [$0] }, completion: found)
    }

    private func survey(_ partitions: Set<TopicPartition>, completion: @escaping AdminCompletion<TransactionSurvey>) {
        let found = orFail(completion) { (open: OpenTransactions) in
            addOwners(
                to: TransactionSurvey(open), completion: orFail(completion) { confirm($0, completion: completion) })
        }
        openTransactions(in: partitions, completion: found)
    }

    private func addOwners(to survey: TransactionSurvey, completion: @escaping AdminCompletion<TransactionSurvey>) {
        let producers = Set(survey.hanging.map(\.open.producerId))
        guard !producers.isEmpty else { return completion(.success(survey)) }
        let described = orFail(completion) { (transactions: [TransactionDescription]) in
            var survey = survey
            survey.applyOwners(transactions)
            completion(.success(survey))
        }
        describeAll(.producers(producers), completion: described)
    }

    private func confirm(_ survey: TransactionSurvey, completion: @escaping AdminCompletion<TransactionSurvey>) {
        guard !survey.hanging.isEmpty else { return completion(.success(survey)) }
        let owned = orFail(completion) { (survey: TransactionSurvey) in
            let found = orFail(completion) { (open: OpenTransactions) in
                var survey = survey
                survey.confirm(open)
                completion(.success(survey))
            }
            openTransactions(in: Set(survey.hanging.map(\.open.partition)), completion: found)
        }
        // A broker that has just been made a coordinator lists nothing until it has heard of that.
        _ = client.loop.schedule(after: .seconds(1)) { addOwners(to: survey, completion: owned) }
    }
}
