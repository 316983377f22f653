/// What a `ManageBackupRequest` asks for. The response has the backup's status afterwards.
public enum BackupAction: Int8, Sendable {
    case describe
    /// Run a round, and respond when it has ended. Only the controller does that.
    case checkpoint
    case enable
    case disable
    /// Go on in a new store, and keep what the old one has. Only the controller does that.
    case claim
    /// Compare the bucket's listing with the pointers, and repair what is damaged. Only the controller does that.
    case verify
    /// Let the partitions that recover from the bucket skip what is damaged there.
    case skipDamage
}

/// What a `RestoreTopicRequest` asks for.
public enum TopicRestoreAction: Int8, Sendable {
    /// Say what a restore would do. Only the controller does that.
    case plan
    /// Create the topic. The brokers do the rest by themselves. Only the controller does that.
    case begin
    /// Say how far the restore has come on this broker.
    case describe
}

/// The values of `ManageBackupResponse.state`.
public enum BackupStatusKind: Int8, Sendable {
    /// The broker has no `martlet.remote.url`.
    case notConfigured
    /// The store has not been created yet.
    case starting
    case running
    case disabled
}

/// The values of `ManageBackupResponse.BucketDamage.state`.
public enum BucketDamageState: Int8, Sendable {
    /// The repair has not ended. It may be waiting for a replica that is away.
    case repairing
    case repaired
    /// No replica has these records on its disk.
    case lost
}
