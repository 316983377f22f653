import MartletArgumentParsing
import MartletPlainText

/// A duration: `15m`, or `PT15M` as in ISO 8601.
struct DurationArgument: ExpressibleByArgument {
    let milliseconds: Int64

    init(argument: String) throws(InvalidArgument) {
        guard let duration = Instant.duration(argument) ?? Instant.durationOfISO8601(argument) else {
            throw InvalidArgument("must be a duration like 15m, 2h, 7d or PT15M")
        }
        milliseconds = duration
    }

    var argumentText: String { "\(milliseconds / 1_000)s" }
}
