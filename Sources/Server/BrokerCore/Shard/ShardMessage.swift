/// A message of another thread to a shard.
package enum ShardMessage: Sendable {
    /// A change of the metadata. Changes arrive in the order in which they were made.
    case metadata(MetadataUpdate)
    /// A function to run on the shard.
    case call(@Sendable (BrokerShard) -> Void)
}
