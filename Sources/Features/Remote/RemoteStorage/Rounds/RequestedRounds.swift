import MartletBytes
import MartletMetadata

/// The rounds that an operator asks for, with `martlet remote checkpoint` and `martlet cluster verify`.
public final class RequestedRounds {
    /// Each round of a repair may uncover more: a manifest, then its pages, and then their extents.
    private static let mostRepairRounds = 4

    private let driver: RoundDriver
    /// Each has all references of a point in memory.
    private let verifications = WorkQueue(limit: 1)
    /// These may take hours, for which no checkpoint should wait.
    private let reads = WorkQueue(limit: 1)

    public init(of driver: RoundDriver) { self.driver = driver }

    private var parts: RoundDriver.Parts { driver.parts }

    // MARK: Checkpoints

    /// Runs a round, and verifies its point.
    public func checkpoint(completion: @escaping RemoteCompletion<RoundOutcome>) {
        driver.runRound(completion: orFail(completion) { [self] in verifyPoint(of: $0, completion: completion) })
    }

    /// Checks a point as a restore does. A round touches only new objects, so it does not miss a lost one.
    private func verifyPoint(of round: RoundOutcome, completion: @escaping RemoteCompletion<RoundOutcome>) {
        // A point that is partial because of damage is checked too, so that the response names the damage.
        let needsCheck = round.point.isComplete || !parts.damage.confirmed.isEmpty
        guard needsCheck, let store = round.image.remote.store else { return completion(.success(round)) }
        verifications.add { [self] done in
            StoreVerification(of: store.id, in: parts.bucket, point: round.point, readsRecords: false).run {
                [self] result in
                completion(.success(take(verification: result, of: round)))
                done()
            }
        }
    }

    private func take(verification: Result<StoreVerification.Report, RemoteError>, of round: RoundOutcome)
        -> RoundOutcome
    {
        var outcome = round
        switch verification {
        case .success(let found):
            outcome.isVerified = round.point.isComplete && found.isIntact
            let damage = found.damagedPoints.first?.description ?? found.damage.first?.description
            if let damage { outcome.problems.append("the backup is damaged: \(damage)") }
            if !found.isIntact, parts.damage.confirmed.contains(where: { $0.state == .lost }) {
                outcome.problems.append("put the lost objects back, or trim their topics past the lost offsets")
            }
            if !found.isIntact { parts.damage.needsComparison = true }
            // The collection after the next round reports the damage, or that it is gone.
            if !found.isIntact || driver.collectionProblem != nil { driver.collectAfterNextRound() }
        case .failure(let error):
            outcome.problems.append("the point cannot be verified: \(error)")
        }
        return outcome
    }

    // MARK: Repairs

    /// Compares the bucket's listing with the pointers now, and runs the rounds that repair what is damaged.
    ///
    /// - Parameters:
    ///   - read: the partitions whose records are first downloaded, and compared with their checksums.
    ///   - completion: gets what is still damaged, and then what was repaired.
    public func repair(reading read: Set<TopicIDPartition>, completion: @escaping RemoteCompletion<[ObjectDamage]>) {
        let runRounds = { [self] in
            repair(roundsLeft: Self.mostRepairRounds, repairedBefore: [], completion: completion)
        }
        guard !read.isEmpty else { return runRounds() }
        reads.add { [self] done in
            parts.damage.compare(driver.image, with: parts.bucket, reading: read) { [self] in
                if let error = parts.damage.comparisonError { completion(.failure(error)) } else { runRounds() }
                done()
            }
        }
    }

    private func repair(
        roundsLeft: Int, repairedBefore: [ObjectDamage], completion: @escaping RemoteCompletion<[ObjectDamage]>
    ) {
        parts.damage.needsComparison = true
        let ended = orFail(completion) { [self] (outcome: RoundOutcome) in
            if let error = parts.damage.comparisonError { return completion(.failure(error)) }
            let repaired = repairedBefore + outcome.repaired
            guard parts.damage.obstacleToCompletePoint != nil, roundsLeft > 1 else {
                return completion(.success(parts.damage.all(in: outcome.image) + repaired))
            }
            repair(roundsLeft: roundsLeft - 1, repairedBefore: repaired, completion: completion)
        }
        driver.runRound(completion: ended)
    }
}
