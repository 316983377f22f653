import MartletBytes
import MartletKafkaProtocol

/// The result for each partition that a request was to change.
///
/// A partition that the response leaves out has failed with `malformedResponse`, since nothing says that it was changed.
public struct PartitionOutcomes: Sendable {
    /// What a response says of one partition.
    package struct Row {
        let partition: TopicPartition
        let errorCode: ErrorCode
        let errorMessage: String?

        package init(topic: String, partition: Int32, errorCode: ErrorCode, errorMessage: String? = nil) {
            self.partition = TopicPartition(topic: topic, partition: partition)
            self.errorCode = errorCode
            self.errorMessage = errorMessage
        }
    }

    /// The partitions of the request, sorted.
    public let partitions: [TopicPartition]
    private var results: [TopicPartition: Result<Void, ClientError>] = [:]

    /// - Parameter what: describes the change of a partition, for the message of its error.
    package init(requested: some Sequence<TopicPartition>, rows: [Row], doing what: (TopicPartition) -> String) {
        partitions = Set(requested).sorted()
        for row in rows {
            if row.errorCode == .none {
                results[row.partition] = .success(())
            } else {
                let error = ClientError(row.errorCode, row.errorMessage, doing: what(row.partition))
                results[row.partition] = .failure(error)
            }
        }
    }

    /// The result for one of ``partitions``.
    public subscript(partition: TopicPartition) -> Result<Void, ClientError> {
        results[partition] ?? .failure(.leftOut(partition.description))
    }

    /// The errors, in the order of their partitions.
    public var errors: [ClientError] {
        partitions.compactMap { partition in
            if case .failure(let error) = self[partition] { error } else { nil }
        }
    }

    /// The first error, or a success if every partition was changed.
    public var combined: Result<Void, ClientError> {
        if let error = errors.first { .failure(error) } else { .success(()) }
    }
}
