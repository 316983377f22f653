// What the documentation's code uses of other packages, which cannot be dependencies of this one.

// MARK: swift-service-lifecycle

protocol Service: Sendable {
    func run() async throws
}

struct ServiceGroup {
    enum UnixSignal { case sigterm }

    let services: [any Service]
    let gracefulShutdownSignals: [UnixSignal]
    let logger: Logger

    func run() async throws {}
}

func withGracefulShutdownHandler<Value>(
    operation: () async throws -> Value, onGracefulShutdown: @escaping @Sendable () -> Void
) async rethrows -> Value {
    try await operation()
}

// MARK: swift-log

struct Logger {
    enum Level: String { case info }
    enum MetadataValue { case string(String) }

    func log(level: Level, _ message: String, metadata: [String: MetadataValue]) {}
}

// MARK: swift-metrics

typealias Gauge = Counter
typealias Timer = Counter

struct Counter {
    let label: String
    let dimensions: [(String, String)]

    func increment(by amount: Int64) {}
    func record(_ value: Double) {}
    func recordNanoseconds(_ duration: Int64) {}
}

// MARK: SwiftProtobuf, and a tracer

struct OrderMessage {
    init(serializedBytes: [UInt8]) throws {}

    func serializedBytes() throws -> [UInt8] { [] }
}

enum Trace {
    @TaskLocal static var parent: String?
}
