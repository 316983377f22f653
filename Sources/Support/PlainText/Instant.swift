import MartletTextFormats

/// Converts between times as text and milliseconds since 1970.
package enum Instant {
    /// Parses `2026-11-25T20:45:56Z`. Fractions of a second (`.192`) and another zone (`+01:00`) are possible; the
    /// seconds, the whole time, or the zone (then UTC) may be omitted.
    package static func milliseconds(_ text: String) -> Int64? {
        var reader = FieldReader(text)
        guard let year = reader.number(4), reader.skip("-"), let month = reader.number(2), reader.skip("-"),
            let day = reader.number(2), let date = CivilDate(year: Int(year), month: Int(month), day: Int(day))
        else { return nil }
        let days = Int64(date.daysSince1970)
        if reader.isAtEnd { return days * 86_400_000 }
        guard reader.skip("T") || reader.skip(" "), let hour = reader.number(2), hour < 24, reader.skip(":"),
            let minute = reader.number(2), minute < 60
        else { return nil }
        var milliseconds = (days * 86_400 + hour * 3_600 + minute * 60) * 1_000
        if reader.skip(":") {
            guard let second = reader.number(2), second < 60 else { return nil }
            milliseconds += second * 1_000
            if reader.skip(".") {
                guard let fraction = reader.fraction() else { return nil }
                milliseconds += fraction
            }
        }
        guard let offset = reader.zoneOffset(), reader.isAtEnd else { return nil }
        return milliseconds - offset
    }

    /// Parses a duration such as `90s`, `15m`, `2h` or `7d`. Returns milliseconds.
    package static func duration(_ text: String) -> Int64? {
        let units: [Character: Int64] = ["s": 1_000, "m": 60_000, "h": 3_600_000, "d": 86_400_000]
        guard let last = text.last, let unit = units[last], let count = Int64(text.dropLast()), count >= 0 else {
            return nil
        }
        let (product, overflow) = count.multipliedReportingOverflow(by: unit)
        return overflow ? nil : product
    }

    /// Parses an ISO 8601 duration: `P1DT2H3M4S`, or only some of its parts. Returns milliseconds.
    package static func durationOfISO8601(_ text: String) -> Int64? {
        guard text.first == "P" else { return nil }
        var units: [(Character, Int64)] = [("D", 86_400_000)]
        var total: Int64 = 0
        var digits = ""
        var hasAny = false
        for character in text.dropFirst() {
            if character == "T", digits.isEmpty {
                units = [("H", 3_600_000), ("M", 60_000), ("S", 1_000)]
                hasAny = false
            } else if character.isASCII, character.isNumber {
                digits.append(character)
            } else {
                guard let index = units.firstIndex(where: { $0.0 == character }), let count = Int64(digits) else {
                    return nil
                }
                let (product, overflow) = count.multipliedReportingOverflow(by: units[index].1)
                let (sum, sumOverflow) = total.addingReportingOverflow(product)
                guard !overflow, !sumOverflow else { return nil }
                total = sum
                units.removeFirst(index + 1)
                digits = ""
                hasAny = true
            }
        }
        return hasAny && digits.isEmpty ? total : nil
    }

    /// The years 1 to 9999, which have at most four digits.
    private static let writable: ClosedRange<Int64> = -62_135_596_800_000...253_402_300_799_999

    /// A time as `2026-11-25T20:45:56.192Z`; the number itself if the year has more than four digits.
    package static func text(_ milliseconds: Int64) -> String {
        guard writable.contains(milliseconds) else { return "\(milliseconds)" }
        let (days, ofDay) = divide(milliseconds, 86_400_000)
        guard let date = CivilDate(daysSince1970: Int(days)) else { return "\(milliseconds)" }
        let (year, month, day) = (date.year, Int64(date.month), Int64(date.day))
        let clock = "\(two(ofDay / 3_600_000)):\(two(ofDay / 60_000 % 60)):\(two(ofDay / 1_000 % 60))"
        let fraction = ofDay % 1_000
        return "\(year)-\(two(month))-\(two(day))T\(clock).\(fraction < 100 ? "0" : "")\(two(fraction))Z"
    }

    private static func two(_ number: Int64) -> String { number < 10 ? "0\(number)" : "\(number)" }

    private static func divide(_ value: Int64, _ unit: Int64) -> (Int64, Int64) {
        let rest = (value % unit + unit) % unit
        return ((value - rest) / unit, rest)
    }
}

private struct FieldReader {
    private var rest: Substring.UTF8View

    init(_ text: String) { rest = Substring(text).utf8 }

    var isAtEnd: Bool { rest.isEmpty }

    mutating func skip(_ character: Unicode.Scalar) -> Bool {
        guard rest.first == UInt8(ascii: character) else { return false }
        rest.removeFirst()
        return true
    }

    mutating func number(_ digits: Int) -> Int64? {
        var value: Int64 = 0
        for _ in 0..<digits {
            guard let byte = rest.popFirst(), byte >= 48, byte <= 57 else { return nil }
            value = value * 10 + Int64(byte - 48)
        }
        return value
    }

    /// Reads the digits after the point, in milliseconds. Further digits are dropped.
    mutating func fraction() -> Int64? {
        var value: Int64 = 0
        var unit: Int64 = 100
        var hasAny = false
        while let byte = rest.first, byte >= 48, byte <= 57 {
            value += Int64(byte - 48) * unit
            unit /= 10
            hasAny = true
            rest.removeFirst()
        }
        return hasAny ? value : nil
    }

    /// Reads `Z`, `+01:00`, or nothing for UTC. Returns the offset in milliseconds.
    mutating func zoneOffset() -> Int64? {
        if isAtEnd || skip("Z") { return 0 }
        let sign: Int64 = rest.first == UInt8(ascii: "-") ? -1 : 1
        guard skip("+") || skip("-"), let hours = number(2), skip(":"), let minutes = number(2), hours < 24,
            minutes < 60
        else { return nil }
        return sign * (hours * 60 + minutes) * 60_000
    }
}
