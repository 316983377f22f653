/// A condition that a clean stop does not leave behind, for the operator.
public enum StoreNotice: Sendable, Equatable {
    /// The last write before a crash was incomplete, and was cut off. It was never acknowledged.
    case cutTornTail(path: String, offset: Int64, bytes: Int)
    /// A snapshot is damaged. An older one and the journals after it were read instead.
    case skippedSnapshot(path: String, StoreError)
}

/// The contents of a store when it was opened.
package struct StoreContents: Sendable, Equatable {
    package var snapshot: Snapshot?
    /// The batches after the snapshot, in order. Each has at least one record.
    package var batches: [JournalBatch] = []
    package var notices: [StoreNotice] = []
}
