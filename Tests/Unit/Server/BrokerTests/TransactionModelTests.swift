import MartletModelSupport
import MartletSimulator
import MartletTestSupport
import Testing

/// Transactions on whole brokers and clusters, through crashes. `make simulate` runs many more seeds.
@Suite struct TransactionModelTests {
    @Test(arguments: [("transactions", 2), ("clusterTransactions", 1), ("crashPoints", 1)])
    func transactionsAreAllOrNothing(name: String, runs: Int) throws {
        let (model, first) = (try #require(Model(rawValue: name)), TestSettings.seed)
        for seed in first..<first + UInt64(runs) {
            guard let failure = try model.failure(of: seed) else { continue }
            let alone = "make simulate MODEL=\(name) SEED=\(seed) SEEDS=1"
            let trace = failure.trace.suffix(60).joined(separator: "\n")
            Issue.record("seed \(seed): \(failure.description)\nalone: \(alone)\n\(trace)")
        }
    }
}
