import MartletRuntime

/// A message of another thread to a shard.
package typealias ShardMessage = ShardCall<BrokerShard>
