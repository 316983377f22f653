import MartletArgumentParsing

/// A duration: `15m`, or `PT15M` as in ISO 8601.
struct DurationArgument: ExpressibleByArgument {
    let milliseconds: Int64

    init(argument: String) throws(InvalidArgument) {
        milliseconds = try DurationUnit.milliseconds.count(in: argument)
    }

    var argumentText: String { "\(milliseconds / 1_000)s" }
}
