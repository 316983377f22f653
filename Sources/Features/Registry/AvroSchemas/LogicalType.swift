import MartletTextFormats

/// One of the specification's "Logical Types".
enum LogicalType {
    case decimal(DecimalFormat)
    case temporal(TemporalFormat)
    case uuid
    /// One whose values are shown as those of the underlying type.
    case opaque

    /// Nil if the type has none, or one that is unknown or invalid, which the specification says to ignore.
    init?(_ kind: Kind, size: Int?, properties: JSON) {
        guard let name = properties["logicalType"]?.stringValue else { return nil }
        switch (name, kind, size) {
        case ("decimal", .bytes, _), ("decimal", .fixed, _):
            guard let format = DecimalFormat(size: size, properties: properties) else { return nil }
            self = .decimal(format)
        case ("uuid", .string, _), ("uuid", .fixed, 16): self = .uuid
        case ("big-decimal", .bytes, _), ("duration", .fixed, 12): self = .opaque
        case ("date", .int, _): self = .temporal(.date)
        case ("time-millis", .int, _): self = .temporal(.time(.milliseconds))
        case ("time-micros", .long, _): self = .temporal(.time(.microseconds))
        case ("timestamp-millis", .long, _): self = .temporal(.timestamp(.milliseconds, isLocal: false))
        case ("timestamp-micros", .long, _): self = .temporal(.timestamp(.microseconds, isLocal: false))
        case ("timestamp-nanos", .long, _): self = .temporal(.timestamp(.nanoseconds, isLocal: false))
        case ("local-timestamp-millis", .long, _): self = .temporal(.timestamp(.milliseconds, isLocal: true))
        case ("local-timestamp-micros", .long, _): self = .temporal(.timestamp(.microseconds, isLocal: true))
        case ("local-timestamp-nanos", .long, _): self = .temporal(.timestamp(.nanoseconds, isLocal: true))
        default: return nil
        }
    }

    /// The properties that the normalized text has before all others.
    var attributes: [String] {
        guard case .decimal(let format) = self else { return ["logicalType"] }
        return ["logicalType", "precision"] + (format.scale == 0 ? [] : ["scale"])
    }

    /// What a person has to write, if that is not a value of the underlying type.
    var expectation: String? {
        switch self {
        case .decimal(let format) where format.isReadable:
            "a decimal with up to \(format.precision - format.scale) digits before the point and \(format.scale) after"
        case .temporal(let format): format.text(of: 0).map { "a whole number or a string like \"\($0)\"" }
        case .uuid: "a UUID like \"123e4567-e89b-12d3-a456-426614174000\""
        case .decimal, .opaque: nil
        }
    }
}

extension AvroType {
    /// What the stored number of a decimal, a date or a time stands for, in words; nil for other types.
    var unit: String? {
        switch logicalType {
        case .decimal(let format): "a decimal with the scale \(format.scale)"
        case .temporal(let format): "a " + Self.logicalTypeName(of: format)
        case .uuid, .opaque, nil: nil
        }
    }

    private static func logicalTypeName(of format: TemporalFormat) -> String {
        func suffix(for unit: TemporalFormat.Unit) -> String {
            unit == .milliseconds ? "millis" : unit == .microseconds ? "micros" : "nanos"
        }
        return switch format {
        case .date: "date"
        case .time(let unit): "time-" + suffix(for: unit)
        case .timestamp(let unit, let isLocal): (isLocal ? "local-timestamp-" : "timestamp-") + suffix(for: unit)
        }
    }
}

/// The text of a UUID (RFC 9562).
enum UUIDFormat {
    static func text(of bytes: some Sequence<UInt8>) -> String {
        bytes.enumerated().map { position, byte in
            ([4, 6, 8, 10].contains(position) ? "-" : "") + String(byte, radix: 16).zeroPadded(to: 2)
        }.joined()
    }

    /// Also takes the 32 digits without hyphens, which fastavro writes.
    static func bytes(from text: String) -> [UInt8]? {
        let hasHyphens = text.utf8.count == 36
        guard hasHyphens || text.utf8.count == 32 else { return nil }
        let digits = text.compactMap(\.hexDigitValue)
        guard digits.count == 32 else { return nil }
        let bytes = (0..<16).map { UInt8(digits[2 * $0] << 4 | digits[2 * $0 + 1]) }
        return !hasHyphens || Self.text(of: bytes) == text.lowercased() ? bytes : nil
    }
}
