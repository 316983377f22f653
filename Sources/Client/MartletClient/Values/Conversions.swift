package import FoundationEssentials
import MartletNetworking

extension Date {
    package init(milliseconds: Int64) { self.init(timeIntervalSince1970: Double(milliseconds) / 1_000) }

    /// Nil for a time that a record cannot have.
    package var milliseconds: Int64? { recordTimestamp(seconds: timeIntervalSince1970) }
}

/// Converts seconds since 1970 to milliseconds. Returns nil for a time that a record cannot have.
func recordTimestamp(seconds: Double) -> Int64? { seconds < 0 ? nil : Int64(exactly: (seconds * 1_000).rounded()) }

extension Duration {
    /// - Throws: unless it lies between `minimum` and the 24 days that Kafka's protocol can express.
    func interval(_ name: String, minimum: Duration = .milliseconds(1)) throws(KafkaError) -> Interval {
        try require(
            self >= minimum && self <= .milliseconds(Int32.max), "\(name) must be between \(minimum) and 24 days")
        return .nanoseconds(Int64(attoseconds / 1_000_000_000))
    }
}

extension Dictionary {
    package func mapKeys<Other>(_ transform: (Key) -> Other) -> [Other: Value] {
        [Other: Value](map { (transform($0), $1) }) { $1 }
    }
}

package func require(_ condition: Bool, _ problem: @autoclosure () -> String) throws(KafkaError) {
    if !condition { throw KafkaError(.invalidArgument, problem()) }
}

/// Brokers check the characters.
package func require(topic: String) throws(KafkaError) {
    try require((1...249).contains(topic.utf8.count), "the name of a topic has 1 to 249 characters")
}

package func require(id: String, _ name: String) throws(KafkaError) {
    try require((1...Int(Int16.max)).contains(id.utf8.count), "\(name) must have 1 to 32,767 bytes")
}

package func require(offsets: some Sequence<Int64>) throws(KafkaError) {
    try require(offsets.allSatisfy { $0 >= 0 }, "an offset must not be negative")
}
