import MartletBytes
import MartletNetworking

/// Carries out the steps of `ProducerTransactionState`. A transaction begins with its first record.
extension Producer {
    private static let uninitialized = ClientError(.invalidState, "transactions are not initialized")

    /// Takes over the configuration's `transactionalId`: an earlier producer of it is fenced, and its open transaction
    /// aborted. It has to succeed, once, before the first record is sent.
    public func initTransactions(completion: @escaping (Result<Void, ClientError>) -> Void) {
        guard let id = configuration.transactionalId, transaction == nil else {
            preconditionFailure("a producer with a transactional id is initialized once")
        }
        client.transactionVersion { [self] result in
            switch result {
            case .failure(let error): completion(.failure(error))
            case .success(let version):
                client.initProducerId(id, timeoutMs: transactionTimeoutMs) { [self] result in
                    identity = try? result.get()
                    transaction = identity.map { ProducerTransactionState(id: id, version: version, identity: $0) }
                    completion(result.map { _ in })
                }
            }
        }
    }

    /// Adds a member's offsets to the transaction (KIP-447). After an error the transaction can only be aborted.
    public func sendOffsets(
        _ offsets: LogPositions, of member: GroupConsumer,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        guard let current = transaction, current.refusal == nil else {
            return completion(.failure(transactionRefusal ?? Producer.uninitialized))
        }
        transaction?.beginOffsets()
        let finish = { [self] (result: Result<Void, ClientError>) in
            transaction?.endOffsets()
            if case .failure = result { abandonAllRecords() }
            scheduleDrain()
            completion(result.mapError { ClientError($0.code, $0.message) })
        }
        client.addOffsets(of: member.configuration.group, to: current) { [client] error in
            if let error { return finish(.failure(error)) }
            member.commits.commit(
                offsets, by: { client.commitOffsets($0, as: $1, in: current, completion: $2) }, completion: finish)
        }
    }

    /// Waits for all records, and commits them. No record is accepted meanwhile.
    ///
    /// - Parameter completion: after an error with `isInDoubt` the transaction may be committed or not, and the
    ///   producer cannot be used any more. After any other it is not committed, and should be aborted.
    public func commitTransaction(completion: @escaping (Result<Void, ClientError>) -> Void) {
        endTransaction(.commit, completion: completion)
    }

    /// Gives up the records that are not sent yet, and aborts the others. No record is accepted meanwhile.
    ///
    /// - Parameter completion: after an error the producer cannot be used any more. The coordinator aborts a
    ///   transaction that is still open when it times out.
    public func abortTransaction(completion: @escaping (Result<Void, ClientError>) -> Void) {
        endTransaction(.abort, completion: completion)
    }

    /// Why a transactional producer takes no record now.
    package var transactionRefusal: ClientError? {
        packing.isTransactional && transaction == nil ? Producer.uninitialized : transaction?.refusal
    }

    func advanceTransaction() {
        let isDrained = outstandingRecords == 0
        let hasLoss = stopOrdinal != nil
        perform(transaction?.nextStep(isDrained: isDrained, hasLoss: hasLoss))
    }

    private var transactionTimeoutMs: Int32 { Int32(clamping: configuration.transactionTimeout.milliseconds) }

    private func endTransaction(
        _ outcome: ProducerTransactionState.Outcome, completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        do throws(ClientError) {
            guard !isClosed else { throw ClientError(.closed, "the producer is closed") }
            guard transaction != nil else { throw Producer.uninitialized }
            try transaction?.endRequested(outcome)
        } catch {
            return completion(.failure(error))
        }
        onTransactionEnd = completion
        if outcome == .abort { abandonAllRecords() }
        scheduleDrain()
    }

    private func perform(_ step: ProducerTransactionState.Step?) {
        guard let step, let current = transaction, !isClosed else { return }
        switch step {
        case .wait: break
        case .addPartitions(let wanted):
            client.addPartitions(wanted, to: current, timeout: configuration.deliveryTimeout) { [self] error in
                transaction?.handleAddResponse(isAdded: error == nil)
                if let error { rejectBatches(of: wanted, error: error) }
                scheduleDrain()
            }
        case .endTransaction(let outcome):
            client.end(
                current, outcome, timeout: outcome == .commit ? configuration.deliveryTimeout : nil,
                willRetry: { self.transaction?.endDelayed(by: $0) },
                completion: { self.perform(self.transaction?.handleEndResponse($0)) })
        case .bumpEpoch:
            client.initProducerId(current.id, timeoutMs: transactionTimeoutMs, current: current.identity) {
                self.perform(self.transaction?.handleBumpResponse($0))
            }
        case .succeed:
            // The queues are empty, and sequences start at 0 in each epoch.
            if identity != current.identity {
                partitions = [:]
                routes = [:]
                lastRoute = nil
            }
            identity = current.identity
            state = .running
            onTransactionEnd.take()?(.success(()))
        case .fail(let error):
            onTransactionEnd.take()?(.failure(error))
        }
    }
}
