import MartletKafkaClientCore
import MartletKafkaProtocol

extension BinaryFloatingPoint where Self: CustomStringConvertible {
    /// The number as Java prints it: `1024.0`, but `2.097152E7` from ten million on and below a thousandth.
    var javaText: String {
        if isNaN { return "NaN" }
        if isInfinite { return self < 0 ? "-Infinity" : "Infinity" }
        if isZero || (0.001..<10_000_000).contains(magnitude) { return description }
        // Swift prints the shortest digits too, as 20971520.0, 0.0005 or 1e+16.
        let parts = (self < 0 ? -self : self).description.split(separator: "e")
        let allDigits = parts[0].filter { $0 != "." }
        var digits = allDigits.drop { $0 == "0" }
        let leadingZeros = allDigits.count - digits.count
        while digits.last == "0" { digits.removeLast() }
        let printedExponent = parts.dropFirst().first.flatMap { Int($0) } ?? 0
        let exponent = printedExponent + parts[0].prefix { $0 != "." }.count - 1 - leadingZeros
        let fraction = digits.count > 1 ? digits.dropFirst() : "0"
        return "\(self < 0 ? "-" : "")\(digits.prefix(1)).\(fraction)E\(exponent)"
    }
}

extension ClientError {
    /// Java's exception and its standard message, for the errors that scripts look for in a tool's output.
    private var javaException: (name: String, message: String)? {
        guard case .broker(let error) = code else { return nil }
        switch error {
        case .groupIdNotFound: return ("GroupIdNotFoundException", "The group id does not exist.")
        case .nonEmptyGroup: return ("GroupNotEmptyException", "The group is not empty.")
        case .groupSubscribedToTopic:
            return (
                "GroupSubscribedToTopicException",
                "Deleting offsets of a topic is forbidden while the consumer group is actively subscribed to it."
            )
        case .unknownTopicOrPartition:
            return ("UnknownTopicOrPartitionException", "This server does not host this topic-partition.")
        case .topicAuthorizationFailed: return ("TopicAuthorizationException", "Topic authorization failed.")
        case .groupAuthorizationFailed: return ("GroupAuthorizationException", "Group authorization failed.")
        case .clusterAuthorizationFailed: return ("ClusterAuthorizationException", "Cluster authorization failed.")
        case .securityDisabled: return ("SecurityDisabledException", "No Authorizer is configured on the broker")
        default: return nil
        }
    }

    /// Whether the broker is too old for a request, or the user may not describe the cluster. Kafka's tools then go on without
    /// the details that the request would have added.
    var isNotServed: Bool { code == .unsupportedVersion || code == .broker(.clusterAuthorizationFailed) }

    /// The error as Java prints it, or else in Martlet's words.
    var javaText: String { javaText(message: javaMessage) }

    /// The same with another message than the standard one.
    func javaText(message: String) -> String {
        javaException.map { "org.apache.kafka.common.errors.\($0.name): \(message)" } ?? message
    }

    /// The message alone, without the name of the exception.
    var javaMessage: String { javaException?.message ?? message }
}
