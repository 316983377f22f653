import Testing

@testable import MartletMetrics

struct MetricsTests {
    @Test func theSameNameAndDimensionsAreTheSameMetric() {
        let registry = MetricsRegistry()
        registry.counter(label: "requests_total", dimensions: [Dimension("api", "Fetch")]).increment()
        registry.counter(label: "requests_total", dimensions: [Dimension("api", "Fetch")]).increment(by: 2)
        registry.counter(label: "requests_total", dimensions: [Dimension("api", "Produce")]).increment()
        let snapshot = registry.snapshot()
        #expect(snapshot.value(label: "requests_total", dimensions: [Dimension("api", "Fetch")]) == .counter(3))
        #expect(snapshot.value(label: "requests_total", dimensions: [Dimension("api", "Produce")]) == .counter(1))
    }

    @Test func observationsFallIntoTheBucketThatHoldsThem() {
        let registry = MetricsRegistry()
        let histogram = registry.histogram(label: "size", bounds: [1, 10, 100])
        for value in [0.5, 1, 1.5, 10, 100, 1_000] { histogram.record(value) }
        #expect(
            registry.snapshot().value(label: "size")
                == .histogram(bounds: [1, 10, 100], counts: [2, 2, 1, 1], sum: 1_113))
        #expect(histogram.count == 6)
        #expect(Histogram.exponentialBounds(start: 1, factor: 4, count: 3) == [1, 4, 16])
    }

    @Test func snapshotsOfTwoShardsAddUp() {
        var merged = MetricsSnapshot()
        for part in 1...2 {
            let registry = MetricsRegistry()
            registry.counter(label: "c_total").increment(by: Int64(part))
            registry.gauge(label: "g").record(part * 10)
            registry.histogram(label: "h", bounds: [1]).record(Double(part))
            merged.merge(registry.snapshot())
        }
        #expect(merged.value(label: "c_total") == .counter(3))
        #expect(merged.value(label: "g") == .gauge(30))
        #expect(merged.value(label: "h") == .histogram(bounds: [1], counts: [1, 1], sum: 3))
    }

    @Test func aRemovedSampleIsGone() {
        let registry = MetricsRegistry()
        registry.gauge(label: "lag", dimensions: [Dimension("topic", "a")]).record(1)
        registry.remove(label: "lag", dimensions: [Dimension("topic", "a")])
        #expect(registry.snapshot().value(label: "lag", dimensions: [Dimension("topic", "a")]) == nil)
        #expect(PrometheusText(registry.snapshot()).rendered.isEmpty)
    }

    @Test func theTextIsPrometheusOwn() {
        let registry = MetricsRegistry()
        registry.counter(label: "in_total", dimensions: [Dimension("topic", "a\"b\\c\nd")], help: "Bytes\nin.")
            .increment(by: 7)
        registry.gauge(label: "ratio").record(0.5)
        registry.histogram(label: "wait_seconds", bounds: [0.001, 1]).recordNanoseconds(2_000_000)
        let expected = """
            # HELP in_total Bytes\\nin.
            # TYPE in_total counter
            in_total{topic="a\\"b\\\\c\\nd"} 7
            # TYPE ratio gauge
            ratio 0.5
            # TYPE wait_seconds histogram
            wait_seconds_bucket{le="0.001"} 0
            wait_seconds_bucket{le="1"} 1
            wait_seconds_bucket{le="+Inf"} 1
            wait_seconds_sum 0.002
            wait_seconds_count 1

            """
        #expect(PrometheusText(registry.snapshot()).rendered == expected)
    }
}
