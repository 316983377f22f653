import MartletBytes
import MartletClocks
import MartletKafkaMessages
import MartletPartitions
import MartletTestSupport
import Testing

@testable import MartletBrokerCore

@Suite struct TrafficSamplerTests {
    @Test func ratesAreOfTheLastSampleAndTheHistoryIsOfAnHour() {
        let topic = UUID(high: 1, low: 1)
        var (sampler, counts) = (TrafficSampler(), TopicCounts())
        for step in Int64(0)..<1_000 {
            counts.bytesIn += step % 2 == 0 ? 50 : 150
            sampler.sample([(topic, counts)], after: 5, now: WallTime(timestamp: step * 5_000))
        }
        #expect(sampler.rates(of: topic).bytesIn == 30)
        #expect(sampler.history(now: 4_995_000).map(\.rates.bytesIn) == Array(repeating: 20, count: 360))

        // The topic is deleted, and the clock is set back.
        sampler.sample([], after: 5, now: 0)
        #expect(sampler.rates(of: topic).bytesIn == 0)
        #expect(sampler.history(now: 10_001).map(\.rates.bytesIn) == [0])
    }
}
