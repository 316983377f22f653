import MartletPlainText
import MartletRegularExpressions

/// Times and durations in the forms that Java reads for Kafka's tools.
package enum JavaTime {
    private static let timePattern =
        #"(\d{4})-(\d\d?)-(\d\d?)T(\d\d?):(\d\d?):(\d\d?)\.(\d{1,3})(?:Z|([-+]\d\d):?(\d\d)?)?"#
    private static let durationPattern =
        #"([-+]?)P(?:([-+]?\d+)D)?(?:T(?:([-+]?\d+)H)?(?:([-+]?\d+)M)?(?:([-+]?\d+(?:\.\d{0,9})?)S)?)?"#
    private static let patternMemoryLimit = 1 << 20

    /// Reads `2026-01-31T05:00:00.000`, perhaps with a zone: `Z`, `+02`, `+0200` or `+02:00`. As for `SimpleDateFormat`, leading
    /// zeros may be missing, so `.5` means 5 milliseconds. The forms of `Instant` are read too.
    ///
    /// - Returns: milliseconds since 1970; nil if the text is no time.
    package static func milliseconds(_ text: String) -> Int64? {
        guard let fields = groups(of: timePattern, in: text) else { return Instant.milliseconds(text) }
        func padded(_ index: Int, to width: Int = 2) -> Substring { ("00" + fields[index]).suffix(width) }
        let date = "\(fields[1])-\(padded(2))-\(padded(3))"
        let time = "\(padded(4)):\(padded(5)):\(padded(6)).\(padded(7, to: 3))"
        let zone = fields[8].isEmpty ? "Z" : "\(fields[8]):\(padded(9))"
        return Instant.milliseconds("\(date)T\(time)\(zone)")
    }

    /// Reads `P1DT2H3M4.5S` as `Duration.parse` does: in either case, and with a sign before the whole or any part.
    ///
    /// - Returns: milliseconds; nil if the text is no duration, or if that does not fit in 63 bits.
    package static func duration(_ text: String) -> Int64? {
        let text = text.uppercased().replacing(",", with: ".")
        guard text.last != "P", text.last != "T", let fields = groups(of: durationPattern, in: text) else { return nil }
        let units: [Double] = [86_400_000, 3_600_000, 60_000, 1_000]
        var total = 0.0
        for (count, unit) in zip(fields[2...], units) { total += (Double(count) ?? 0) * unit }
        guard total.magnitude < Double(Int64.max / 2) else { return nil }
        return Int64((fields[1] == "-" ? -total : total).rounded())
    }

    private static func groups(of pattern: String, in text: String) -> [String]? {
        try? RegularExpression(pattern, memoryLimit: patternMemoryLimit, captures: true).groups(matching: text)
    }
}
