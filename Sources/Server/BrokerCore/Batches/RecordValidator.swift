import MartletConfiguration
import MartletRecords
import MartletRuntime

/// Validates the records of one shard's clients against schemas. Used only for topics that enable it.
package protocol RecordValidator: AnyObject {
    /// Returns the schemas that the validator has now.
    ///
    /// - Parameter arrival: when the request was first received.
    func snapshot(arrival: MonotonicTime) -> any ValidationSnapshot

    /// Whether some of what an earlier snapshot lacked is still missing.
    func lacks(_ needs: any ValidationNeeds, arrival: MonotonicTime) -> Bool

    /// Starts to load what a snapshot lacked.
    func load(_ needs: any ValidationNeeds)

    /// Runs `completion` when an undecided request is to be validated again, at the latest after
    /// `BatchChecker.registryTimeout`.
    func whenLoaded(_ completion: @escaping () -> Void)

    /// Counts a refusal that is sent to a client.
    func countRefusal()
}

/// An immutable snapshot of a validator's schemas. Any thread may validate batches against it.
package protocol ValidationSnapshot: AnyObject, Sendable {
    /// Validates the records of one batch.
    ///
    /// - Parameters:
    ///   - records: the records of one partition, unchecked. What is no batch passes here, and is refused by the
    ///     append.
    ///   - onlyIfCheap: whether to stop at what would take more than some milliseconds.
    ///   - shouldContinue: is called between records, and stops the work by returning false.
    /// - Returns: nil if the work was stopped.
    func validate(
        _ records: UnsafeRawBufferPointer, by rules: ValidationRules, onlyIfCheap: Bool, scratch: CodecScratch,
        while shouldContinue: () -> Bool
    ) -> BatchCheck.Outcome?
}

/// The schemas that a validator must load before it can validate a batch. Opaque to all but the validator.
package protocol ValidationNeeds: AnyObject, Sendable {}

/// The settings for the batches of one topic.
package struct ValidationRules: Sendable {
    package let topic: String
    package let validation: SchemaValidation
    package let maximumBatchBytes: Int
    package let maximumDecompressedBytes: Int
}
