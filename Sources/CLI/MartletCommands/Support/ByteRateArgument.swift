import MartletAdminCore
import MartletArgumentParsing

/// Bytes in a second: `50MiB`, or `50M` for the same.
struct ByteRateArgument: ExpressibleByArgument, Equatable {
    let bytesPerSecond: Int64

    init(argument: String) throws(InvalidArgument) {
        let argument = SettingUnits.expand(argument, of: "bytes")
        let shifts: [Character: Int64] = ["K": 10, "M": 20, "G": 30]
        let shift = argument.last.flatMap { shifts[$0] }
        let number = Int64(shift == nil ? argument[...] : argument.dropLast()) ?? 0
        let (bytes, isTooLarge) = number.multipliedReportingOverflow(by: 1 << (shift ?? 0))
        guard number > 0, !isTooLarge else {
            throw InvalidArgument("must be a number of bytes such as 5000000, 500K or 50M")
        }
        bytesPerSecond = bytes
    }

    var argumentText: String { "\(bytesPerSecond)" }
}
