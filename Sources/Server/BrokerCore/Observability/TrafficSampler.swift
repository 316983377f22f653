import Bytes
import KafkaMessages
import Partitions

/// Turns the counters of a shard's topics into rates, and keeps their sum for an hour.
struct TrafficSampler {
    private static let stepMs: Int64 = 10_000
    private static let reachMs: Int64 = 3_600_000

    /// Only topics that have had traffic.
    private var topics: [UUID: (totals: Rates, rates: Rates)] = [:]
    /// Steps begin at multiples of `stepMs`, so that those of all shards and brokers can be added.
    private var steps: [(startMs: Int64, amounts: Rates, seconds: Double)] = []

    func rates(of topic: UUID) -> Rates { topics[topic]?.rates ?? Rates() }

    /// The steps that are over.
    func history(nowMs: Int64) -> [DescribeUsageResponse.RateSample] {
        steps.filter { $0.startMs + Self.stepMs < nowMs }.map {
            var sample = DescribeUsageResponse.RateSample()
            (sample.timeMs, sample.rates) = ($0.startMs, $0.amounts.times(1 / $0.seconds))
            return sample
        }
    }

    /// - Parameter seconds: since the last sample.
    mutating func sample(_ counters: some Sequence<(UUID, TopicCounts)>, after seconds: Double, nowMs: Int64) {
        let startMs = nowMs - nowMs % Self.stepMs
        steps.removeAll { $0.startMs < startMs - Self.reachMs || $0.startMs > startMs }
        if steps.last?.startMs != startMs { steps.append((startMs, Rates(), 0)) }
        steps[steps.count - 1].seconds += seconds
        let earlier = exchange(&topics, with: [:])
        for (id, counts) in counters where counts.bytesIn > 0 || counts.bytesOut > 0 {
            var totals = Rates()
            totals.recordsIn = Double(counts.messagesIn)
            (totals.bytesIn, totals.bytesOut) = (Double(counts.bytesIn), Double(counts.bytesOut))
            var amounts = totals
            if let before = earlier[id]?.totals { amounts.add(before.times(-1)) }
            topics[id] = (totals, amounts.times(1 / seconds))
            steps[steps.count - 1].amounts.add(amounts)
        }
    }
}

extension Rates {
    fileprivate func times(_ factor: Double) -> Rates {
        var product = Rates()
        (product.recordsIn, product.bytesIn, product.bytesOut) = (
            recordsIn * factor, bytesIn * factor, bytesOut * factor
        )
        return product
    }
}
