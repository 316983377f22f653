/// Why metrics could not be read.
package enum OTLPError: Error, Equatable {
    /// The bytes are not in the wire format of Protocol Buffers.
    case malformed
    case tooManyPoints
    case tooManyAttributes
    case textTooLong
}

/// One value of a gauge or a sum, as in `opentelemetry/proto/metrics/v1/metrics.proto`.
package struct DataPoint: Sendable {
    package enum Kind: Sendable {
        case gauge
        /// The value is the increase since the previous report.
        case deltaSum
        /// The value is the total since the client's start.
        case cumulativeSum
    }

    package static let maximumCount = 10_000
    package static let maximumAttributes = 16
    /// The most bytes of a metric's name, and of an attribute's key or value.
    package static let maximumTextBytes = 512

    package let metric: String
    package let kind: Kind
    /// NaN if the point has no value.
    package private(set) var value = Double.nan
    /// The attributes whose values are strings, integers or Booleans, as text.
    package private(set) var attributes: [(key: String, value: String)] = []

    /// Reads the data points of a `MetricsData` message.
    ///
    /// - Throws: if the message is malformed, or exceeds one of the limits above.
    package static func read(_ metricsData: UnsafeRawBufferPointer) throws(OTLPError) -> [DataPoint] {
        var points: [DataPoint] = []
        do {
            try ProtobufField.forEachMessage(numbered: Field.resourceMetrics, in: metricsData) { resource in
                try ProtobufField.forEachMessage(numbered: Field.scopeMetrics, in: resource) { scope in
                    try ProtobufField.forEachMessage(numbered: Field.metrics, in: scope) { metric in
                        try read(metric: metric, into: &points)
                    }
                }
            }
        } catch {
            throw error as? OTLPError ?? .malformed
        }
        return points
    }

    private static func read(metric: UnsafeRawBufferPointer, into points: inout [DataPoint]) throws {
        var name = ""
        var data: (message: UnsafeRawBufferPointer, kind: Kind)?
        try ProtobufField.forEach(in: metric) { field in
            switch (field.number, field.value) {
            case (Field.name, .bytes(let bytes)): name = try text(bytes)
            case (Field.gauge, .bytes(let gauge)): data = (gauge, .gauge)
            case (Field.sum, .bytes(let sum)): data = (sum, try kind(ofSum: sum))
            default: break
            }
        }
        guard let data else { return }
        try ProtobufField.forEachMessage(numbered: Field.dataPoints, in: data.message) { message in
            guard points.count < maximumCount else { throw OTLPError.tooManyPoints }
            var point = DataPoint(metric: name, kind: data.kind)
            try point.readFields(message)
            points.append(point)
        }
    }

    private static func kind(ofSum sum: UnsafeRawBufferPointer) throws -> Kind {
        let delta: UInt64 = 1
        var kind = Kind.cumulativeSum
        try ProtobufField.forEach(in: sum) { field in
            if field.number == Field.temporality, case .varint(delta) = field.value { kind = .deltaSum }
        }
        return kind
    }

    private mutating func readFields(_ message: UnsafeRawBufferPointer) throws {
        try ProtobufField.forEach(in: message) { field in
            switch (field.number, field.value) {
            case (Field.asDouble, .fixed64(let bits)): value = Double(bitPattern: bits)
            case (Field.asInt, .fixed64(let bits)): value = Double(Int64(bitPattern: bits))
            case (Field.attributes, .bytes(let attribute)): try readAttribute(attribute)
            default: break
            }
        }
    }

    private mutating func readAttribute(_ message: UnsafeRawBufferPointer) throws {
        var key = ""
        var text: String?
        try ProtobufField.forEach(in: message) { field in
            switch (field.number, field.value) {
            case (Field.key, .bytes(let bytes)): key = try Self.text(bytes)
            case (Field.value, .bytes(let anyValue)): text = try Self.text(ofAnyValue: anyValue)
            default: break
            }
        }
        guard let text else { return }
        guard attributes.count < Self.maximumAttributes else { throw OTLPError.tooManyAttributes }
        attributes.append((key, text))
    }

    private static func text(ofAnyValue message: UnsafeRawBufferPointer) throws -> String? {
        var result: String?
        try ProtobufField.forEach(in: message) { field in
            switch (field.number, field.value) {
            case (Field.stringValue, .bytes(let bytes)): result = try text(bytes)
            case (Field.boolValue, .varint(let number)): result = String(number != 0)
            case (Field.intValue, .varint(let bits)): result = String(Int64(bitPattern: bits))
            default: break
            }
        }
        return result
    }

    private static func text(_ bytes: UnsafeRawBufferPointer) throws -> String {
        guard bytes.count <= maximumTextBytes else { throw OTLPError.textTooLong }
        return String(decoding: bytes, as: UTF8.self)
    }
}

/// The numbers of OTLP's fields, by the message that has them.
private enum Field {
    // MetricsData, ResourceMetrics and ScopeMetrics
    static let resourceMetrics: UInt64 = 1
    static let scopeMetrics: UInt64 = 2
    static let metrics: UInt64 = 2
    // Metric
    static let name: UInt64 = 1
    static let gauge: UInt64 = 5
    static let sum: UInt64 = 7
    // Gauge and Sum
    static let dataPoints: UInt64 = 1
    static let temporality: UInt64 = 2
    // NumberDataPoint
    static let asDouble: UInt64 = 4
    static let asInt: UInt64 = 6
    static let attributes: UInt64 = 7
    // KeyValue
    static let key: UInt64 = 1
    static let value: UInt64 = 2
    // AnyValue
    static let stringValue: UInt64 = 1
    static let boolValue: UInt64 = 2
    static let intValue: UInt64 = 3
}
