import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText

extension ClusterSession {
    /// Seconds since 1970 have ten digits.
    private static let smallestTime: Int64 = 1_000_000_000

    /// Throws if the start is an offset that can only be meant as a time.
    ///
    /// The number alone does not tell, since a log can have such offsets.
    package func refuseTimeAsOffset(_ start: StartArgument?, in partitions: [TopicPartition]) throws {
        guard case .offset(let offset) = start, offset >= Self.smallestTime else { return }
        let ends = try call { admin.topics.offsets(of: partitions, at: .latest, completion: $0) }
        guard let end = ends.values.max(), end < offset / 2 else { return }
        let isInSeconds = Instant.mistakenUnit(of: offset) != nil
        let time = Instant.text(isInSeconds ? offset * 1_000 : offset)
        throw CommandFailure(
            "a number in --from is an offset, and \(offset) is far beyond the end, which is \(end)",
            advice: "For that time, write --from \(time)", status: .usage)
    }
}
