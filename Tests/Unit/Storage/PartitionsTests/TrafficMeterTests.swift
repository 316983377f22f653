import MartletClocks
import MartletTestSupport
import Testing

@testable import MartletPartitions

@Suite struct TrafficMeterTests {
    @Test func aSteadyRateIsMeasuredAtAnyMoment() {
        var meter = TrafficMeter(now: 0)
        for second in 1...100 as ClosedRange<Int64> {
            meter.add(bytes: 1_000, now: MonotonicTime(milliseconds: second * 1_000 - 1))
            #expect((950...1_050).contains(meter.rate(now: MonotonicTime(milliseconds: second * 1_000))))
        }
    }

    @Test func aBurstIsForgottenAfterAMinute() {
        var meter = TrafficMeter(now: 0)
        meter.add(bytes: 40_000, now: 0)
        #expect(meter.rate(now: 40_000) == 1_000)
        #expect(meter.rate(now: 60_000) == 0)
    }
}
