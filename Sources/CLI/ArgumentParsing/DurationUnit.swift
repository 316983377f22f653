import MartletPlainText

/// The unit in which an option holds a duration. A bare number on the command line counts this unit.
public enum DurationUnit: String, Sendable {
    case milliseconds, seconds

    /// Reads a duration that names its unit, like `15m`, or `PT15M` as in ISO 8601, and converts it to this unit.
    ///
    /// - Throws: `InvalidArgument` if the text is no duration, or no whole number of this unit.
    public func count(in duration: String) throws(InvalidArgument) -> Int64 {
        guard let total = Instant.duration(duration) ?? Instant.durationOfISO8601(duration) else {
            throw InvalidArgument("must be a duration like 30s, 15m, 2h, 7d or PT15M")
        }
        guard total.isMultiple(of: lengthMs) else { throw InvalidArgument("must be a whole number of \(rawValue)") }
        return total / lengthMs
    }

    /// Like `count(in:)`, but also takes a bare number.
    func parse<Count: FixedWidthInteger>(_ text: String) throws(InvalidArgument) -> Count {
        let number: Int64
        if let bare = Int64(text) { number = bare } else { number = try count(in: text) }
        guard let value = Count(exactly: number) else {
            throw InvalidArgument("must be from 0 to \(Count.max) \(rawValue)")
        }
        return value
    }

    var symbol: String {
        switch self {
        case .milliseconds: "ms"
        case .seconds: "s"
        }
    }

    private var lengthMs: Int64 {
        switch self {
        case .milliseconds: 1
        case .seconds: 1_000
        }
    }
}
