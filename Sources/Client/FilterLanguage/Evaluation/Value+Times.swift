import MartletPlainText

/// Times and durations are numbers of milliseconds. Records have them as text, also if their schemas give them a type.
extension Value {
    /// The work of parsing a time or a duration, in the units of `Evaluation.charge`.
    static let timeParsingWork = 1_000
    /// A longer text is not taken for a time or a duration.
    private static let maximumTimeBytes = 64
    /// The years 1 to 9999, as in CEL.
    private static let validSeconds: ClosedRange<Int128> = -62_135_596_800...253_402_300_799
    private static let nanosecondsByUnit: [Substring: Int128] = [
        "ns": 1, "us": 1_000, "ms": 1_000_000, "s": 1_000_000_000, "m": 60_000_000_000, "h": 3_600_000_000_000,
        "d": 86_400_000_000_000,
    ]

    /// The milliseconds since 1970 of a text like `2026-11-25T20:45:56Z`, or of a whole number of seconds.
    var asTimestamp: Value? {
        if case .integer(let seconds) = self {
            return Self.validSeconds.contains(seconds) ? .integer(seconds * 1_000) : nil
        }
        return shortText.flatMap(Instant.milliseconds).map { .integer(Int128($0)) }
    }

    /// The milliseconds of a text like `1h30m` or `-1.500s`.
    var asDuration: Value? {
        guard let text = shortText else { return nil }
        let isNegative = text.hasPrefix("-")
        var rest = text.dropFirst(isNegative ? 1 : 0)
        var nanoseconds: Int128 = 0
        repeat {
            let number = rest.prefix { $0.isNumber || $0 == "." }
            let unit = rest.dropFirst(number.count).prefix(while: \.isLetter)
            rest = rest.dropFirst(number.count + unit.count)
            let whole = number.prefix(while: \.isNumber)
            let fraction = number.dropFirst(whole.count + 1)
            guard let digits = Int64(String(whole) + fraction), let scale = Self.nanosecondsByUnit[unit] else {
                return nil
            }
            var part = Int128(digits) * scale
            for _ in fraction { part /= 10 }
            nanoseconds += part
        } while !rest.isEmpty
        return Arithmetic.divide.apply(to: .integer(isNegative ? -nanoseconds : nanoseconds), and: .integer(1_000_000))
    }

    /// False unless this is a text that begins like `2026-11-25T`.
    var mayBeDateAndTime: Bool {
        guard let text = asText, text.count > 10 else { return false }
        return text[4] == UInt8(ascii: "-") && text[10] == UInt8(ascii: "T")
    }

    /// The nanoseconds since 1970 of a text with a date and a time.
    var asNanoseconds: Int128? {
        guard mayBeDateAndTime, let text = shortText, let milliseconds = Instant.milliseconds(text) else { return nil }
        let fraction = text.drop { $0 != "." }.dropFirst().prefix(while: \.isNumber)
        let belowMilliseconds = "\(fraction)000000000".dropFirst(3).prefix(6)
        return Int128(milliseconds) * 1_000_000 + (Int128(belowMilliseconds) ?? 0)
    }

    private var shortText: String? {
        guard let text = asText, text.count <= Self.maximumTimeBytes else { return nil }
        return String(decoding: text, as: UTF8.self)
    }
}
