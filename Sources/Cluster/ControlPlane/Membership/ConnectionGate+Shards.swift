import MartletBrokerCore
import MartletRuntime

extension ConnectionGate {
    /// Reopens the gate when all shards have handled the metadata that they have been sent. Before that, a client could get
    /// in with a permission that has been revoked.
    func reopen(after shards: [ShardContacts]) {
        let replies = JointOutcome(of: shards.count) { [self] _ in reopen() }
        for shard in shards { shard.ping { replies.put(true) } }
    }
}
