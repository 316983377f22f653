import MartletEtcdModels
import MartletModelSupport

/// A broker that becomes the first one of a cluster while its clients work, and is alone again later. It may end at any moment of that.
/// All promises that it has made before have to hold afterwards.
package struct GrowthModelRun: ModelRun {
    package static let lives = BrokerModelRun.lives
    private var run: BrokerModelRun

    package var trace: [String] { run.trace }
    /// Whether it has grown, and was alone again after that.
    package var hasShrunk: Bool { run.hasShrunk }

    package init(seed: UInt64) throws { run = try BrokerModelRun(seed: seed, etcd: SimulatedEtcd()) }

    package mutating func live() throws { try run.live() }
}
