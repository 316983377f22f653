import MartletClocks
import MartletKafkaMessages
import MartletPartitions

/// What a connection does, for DescribeUsage.
struct ClientActivity {
    /// The topics that a connection has used lately, with the seconds since then.
    struct Topics {
        private static let capacity = 256
        private static let memorySeconds = 300.0

        /// The topic that was used last. Using it again costs only a comparison.
        private var last: ObjectIdentifier?
        private var all: [ObjectIdentifier: (metrics: TopicMetrics, age: Double)] = [:]

        var isEmpty: Bool { all.isEmpty }
        var names: Set<String> { Set(all.values.map(\.metrics.topic)) }

        @inline(__always)
        mutating func recordUse(of topic: TopicMetrics) {
            if last != ObjectIdentifier(topic) { add(topic) }
        }

        @inline(never)
        private mutating func add(_ topic: TopicMetrics) {
            let id = ObjectIdentifier(topic)
            last = id
            if all.count < Self.capacity || all[id] != nil { all[id] = (topic, 0) }
        }

        fileprivate mutating func age(by seconds: Double) {
            guard !all.isEmpty else { return }
            last = nil
            all = all.compactMapValues { topic in
                guard topic.age < Self.memorySeconds else { return nil }
                return (topic.metrics, topic.age + seconds)
            }
        }
    }

    /// When the connection was accepted.
    var connectedAt = WallTime(timestamp: 0)
    var writes = Topics()
    private(set) var reads = Topics()
    /// The client ID of the first request.
    private(set) var clientID = ""
    private(set) var requests: Int64 = 0
    /// The bytes of requests, and of fetched batches.
    private(set) var bytes: (in: Int64, out: Int64) = (0, 0)
    private(set) var rates = Rates()
    private var sampled: (in: Int64, out: Int64) = (0, 0)

    @inline(__always)
    mutating func began(_ head: RequestHead, bytes count: Int) {
        if requests == 0 { clientID = head.clientID.clippedForAudit }
        requests &+= 1
        bytes.in &+= Int64(count)
    }

    @inline(__always)
    mutating func read(_ topic: TopicMetrics, bytes count: Int) {
        reads.recordUse(of: topic)
        bytes.out &+= Int64(count)
    }

    /// Computes the rates since the last sample, and forgets the topics that have not been used for long.
    mutating func sample(after seconds: Double) {
        rates.bytesIn = Double(bytes.in - sampled.in) / seconds
        rates.bytesOut = Double(bytes.out - sampled.out) / seconds
        sampled = bytes
        writes.age(by: seconds)
        reads.age(by: seconds)
    }
}
