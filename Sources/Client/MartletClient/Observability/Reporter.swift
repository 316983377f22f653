/// Passes events and measurements to the application's handlers.
package struct Reporter: Sendable {
    package typealias Dimensions = KeyValuePairs<String, String>

    let logs: any KafkaLogHandler
    let metrics: (any KafkaMetricsHandler)?

    package func log(_ level: KafkaLogLevel, _ message: String, _ metadata: [String: String] = [:]) {
        logs.log(level: level, message: message, metadata: metadata)
    }

    package func count(_ label: String, _ dimensions: @autoclosure () -> Dimensions, by amount: Int = 1) {
        metrics?.incrementCounter(label: label, dimensions: dimensions().map { ($0, $1) }, by: Int64(amount))
    }

    func gauge(_ label: String, _ dimensions: @autoclosure () -> Dimensions, value: Int64) {
        metrics?.recordGauge(label: label, dimensions: dimensions().map { ($0, $1) }, value: Double(value))
    }

    func time(_ label: String, _ dimensions: @autoclosure () -> Dimensions, since start: ContinuousClock.Instant) {
        let nanoseconds = Int64(clamping: start.duration(to: .now).attoseconds / 1_000_000_000)
        metrics?.recordTimer(label: label, dimensions: dimensions().map { ($0, $1) }, nanoseconds: nanoseconds)
    }
}
