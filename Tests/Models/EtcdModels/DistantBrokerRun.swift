import MartletBytes
import MartletEtcdStore
import MartletModelSupport

/// Three brokers near etcd that always have something to propose, and a distant one that has as well.
package struct DistantBrokerRun {
    private static let duration: Int64 = 20_000

    private let cluster: EtcdModelCluster
    private let truth: EtcdLogTruth
    private let brokers: [ModelBroker]
    private let notes = ModelTrace()

    package init(seed: UInt64) {
        let cluster = EtcdModelCluster(seed: seed)
        let truth = EtcdLogTruth(cluster)
        self.cluster = cluster
        self.truth = truth
        brokers = (0..<4).map { [notes] in
            ModelBroker("broker \($0)", cluster, truth, EtcdModelCluster.logSettings, notes)
        }
        for broker in brokers { broker.client.isReliable = true }
        brokers[0].client.distance = 40
    }

    /// How many changes were stored for the distant broker, and for the others together, in 20 seconds.
    package func run() throws -> (distant: Int, near: Int) {
        var next = 0
        while cluster.clock.now < Self.duration {
            for broker in brokers where !broker.isProposing {
                next += 1
                broker.propose(ProposedChange(number: next, count: 1, size: 1))
            }
            cluster.clock.advance(by: 1)
            if let failure = truth.failure { throw failure }
        }
        return (brokers[0].stored, brokers[1...].reduce(0) { $0 + $1.stored })
    }
}
