import MartletKafkaClientCore

/// What has come of aborting a transaction. Only `fenced` and `markerWritten` have changed something.
package enum AbortOutcome {
    case fenced(TransactionDescription)
    case notOngoing(TransactionDescription)
    case markerWritten(OpenTransaction)
    /// No open transaction of the partition starts at the offset.
    case notOpen
    /// A marker in one partition would abort only a part of the owner's transaction.
    case notHanging(OpenTransaction, owner: TransactionDescription)
}

extension TransactionAdmin {
    /// Fences the producer of a transactional id if it has an ongoing transaction, which its coordinator then aborts.
    package func abort(_ id: String, completion: @escaping AdminCompletion<AbortOutcome>) {
        let described = orFail(completion) { (transaction: TransactionDescription) in
            guard transaction.isOngoing else { return completion(.success(.notOngoing(transaction))) }
            client.initProducerId(transaction.id, timeoutMs: transaction.timeoutMs) {
                completion($0.map { _ in .fenced(transaction) })
            }
        }
        describe(id, completion: described)
    }

    /// Writes an abort marker for the transaction that starts at an offset, if it hangs. Fails if the partition's leader or a
    /// coordinator cannot be reached.
    package func abortHanging(
        topic: String, partition: Int32, startOffset: Int64, completion: @escaping AdminCompletion<AbortOutcome>
    ) {
        let surveyed = orFail(completion) { (survey: TransactionSurvey) in
            if let problem = survey.problems.first { return completion(.failure(problem)) }
            guard let row = survey.rows.first(where: { $0.open.startOffset == startOffset }) else {
                return completion(.success(.notOpen))
            }
            if let owner = row.transaction { return completion(.success(.notHanging(row.open, owner: owner))) }
            writeAbortMarker(for: row.open) { completion($0.map { .markerWritten(row.open) }) }
        }
        survey(topic: topic, partition: partition, completion: surveyed)
    }
}
