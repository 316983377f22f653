import MartletBytes
import MartletClocks
import MartletKafkaMessages
import MartletPartitions

/// Turns the counters of a shard's topics into rates, and keeps their sum for an hour.
struct TrafficSampler {
    private static let stepMs: Int64 = 10_000
    private static let reachMs: Int64 = 3_600_000

    /// The traffic of all topics in `stepMs`.
    private struct Step {
        /// A multiple of `stepMs` since 1970, so that the steps of all shards and brokers can be added.
        let startMs: Int64
        /// The records and bytes that were counted in `seconds`.
        var amounts = Rates()
        var seconds = 0.0
    }

    /// The counters and rates at the last sample, of the topics that have had traffic.
    private var topics: [UUID: (totals: Rates, rates: Rates)] = [:]
    private var steps: [Step] = []

    func rates(of topic: UUID) -> Rates { topics[topic]?.rates ?? Rates() }

    /// The steps that are over.
    func history(now: WallTime) -> [DescribeUsageResponse.RateSample] {
        let finished = steps.filter { $0.startMs + Self.stepMs < now.timestamp }
        return finished.map { .init(timeMs: $0.startMs, rates: $0.amounts.times(1 / $0.seconds)) }
    }

    /// Computes the rates from what the counters have gained in the `seconds` since the last sample.
    mutating func sample(_ counters: some Sequence<(UUID, TopicCounts)>, after seconds: Double, now: WallTime) {
        let startMs = now.timestamp - now.timestamp % Self.stepMs
        // Steps lie in the future if the clock was set back.
        steps.removeAll { $0.startMs < startMs - Self.reachMs || $0.startMs > startMs }
        if steps.last?.startMs != startMs { steps.append(Step(startMs: startMs)) }
        steps[steps.count - 1].seconds += seconds
        let earlier = exchange(&topics, with: [:])
        for (id, counts) in counters where counts.bytesIn > 0 || counts.bytesOut > 0 {
            let totals = Rates(
                recordsIn: Double(counts.messagesIn), bytesIn: Double(counts.bytesIn), bytesOut: Double(counts.bytesOut)
            )
            var amounts = totals
            if let before = earlier[id]?.totals { amounts.add(before.times(-1)) }
            topics[id] = (totals, amounts.times(1 / seconds))
            steps[steps.count - 1].amounts.add(amounts)
        }
    }
}

extension Rates {
    fileprivate func times(_ factor: Double) -> Rates {
        Rates(recordsIn: recordsIn * factor, bytesIn: bytesIn * factor, bytesOut: bytesOut * factor)
    }
}
