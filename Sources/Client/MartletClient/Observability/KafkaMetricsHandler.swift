/// Gets the client's measurements. <doc:Services> lists them.
///
/// Its arguments are those of swift-metrics' `Counter`, `Gauge` and `Timer`. It is called for each batch and not for each
/// record, mostly on the client's thread, so it must not block.
public protocol KafkaMetricsHandler: Sendable {
    func incrementCounter(label: String, dimensions: [(String, String)], by amount: Int64)
    func recordGauge(label: String, dimensions: [(String, String)], value: Double)
    func recordTimer(label: String, dimensions: [(String, String)], nanoseconds: Int64)
}
