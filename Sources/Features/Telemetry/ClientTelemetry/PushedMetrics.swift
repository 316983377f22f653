import MartletKafkaProtocol
import MartletOTLPMetrics
import MartletRecords

/// Why a push is refused.
package struct PushRefusal: Error, Equatable {
    package let code: ErrorCode
    /// For people: the response has no field for it, but the client's description does.
    package let reason: String

    /// Clients go on pushing after this error.
    static func tooLarge(_ reason: String) -> PushRefusal { PushRefusal(code: .telemetryTooLarge, reason: reason) }

    /// Clients stop pushing after this error.
    fileprivate static func malformed(_ reason: String) -> PushRefusal {
        PushRefusal(code: .invalidRecord, reason: reason)
    }
}

/// The series of one push.
package struct PushedMetrics: Sendable {
    /// The codecs that clients may use, the preferred one first.
    package static let codecs: [Int8] = [Compression.zstd, .lz4, .gzip, .snappy].map { Int8($0.rawValue) }

    private(set) var points: [SeriesKey: (kind: DataPoint.Kind, value: Double)] = [:]
    /// An estimate of the memory that the series take.
    private(set) var bytes = 0

    /// Decompresses and reads a push. It leaves out what was not requested, and values that are not finite: Java sends
    /// NaN for an average without samples.
    ///
    /// - Parameter maximumBytes: the limit of the payload, both compressed and decompressed.
    /// - Throws: if the payload is malformed or too large, or has more series than the store keeps of one instance.
    package init(_ payload: [UInt8], codec: Int8, assignment: Assignment, maximumBytes: Int) throws(PushRefusal) {
        for point in try Self.dataPoints(in: payload, codec: codec, maximumBytes: maximumBytes) {
            guard point.value.isFinite, assignment.requests(point.metric) else { continue }
            let key = SeriesKey(point)
            // A repeated series counts again, so that the limit bounds the work too.
            bytes += key.bytes
            guard bytes <= StoredInstance.maximumBytes else {
                throw .tooLarge("it has too many series; subscribe to fewer metrics")
            }
            points[key] = (point.kind, point.value)
        }
    }

    private static func dataPoints(in payload: [UInt8], codec: Int8, maximumBytes: Int) throws(PushRefusal)
        -> [DataPoint]
    {
        guard let compression = UInt8(exactly: codec).flatMap(Compression.init(rawValue:)) else {
            throw PushRefusal(code: .unsupportedCompressionType, reason: "its compression is unknown")
        }
        guard payload.count <= maximumBytes else { throw .tooLarge("it is larger than telemetry.max.bytes") }
        if payload.isEmpty { return [] }
        let scratch = CodecScratch()
        // The decompressed bytes belong to the scratch.
        defer { withExtendedLifetime(scratch) {} }
        do {
            return try payload.withUnsafeBytes { compressed in
                try DataPoint.read(scratch.decompress(compressed, compression, limit: maximumBytes))
            }
        } catch CodecError.tooLarge {
            throw .tooLarge("it is larger than telemetry.max.bytes when it is decompressed")
        } catch CodecError.corrupt {
            throw .malformed("it cannot be decompressed with \(compression.name)")
        } catch OTLPError.tooManyPoints {
            throw .tooLarge("it has more than \(DataPoint.maximumCount) values")
        } catch OTLPError.tooManyAttributes {
            throw .tooLarge("a value has more than \(DataPoint.maximumAttributes) labels")
        } catch OTLPError.textTooLong {
            throw .tooLarge("a name or a label is longer than \(DataPoint.maximumTextBytes) bytes")
        } catch {
            throw .malformed("it is not in the format OTLP")
        }
    }
}
