/// Converts between the numbers of dates, times and timestamps and their texts (RFC 3339).
package enum TemporalFormat: Sendable {
    package enum Unit: Int, Sendable {
        case milliseconds = 1000
        case microseconds = 1_000_000
        case nanoseconds = 1_000_000_000

        var perSecond: Int { rawValue }
        package var perDay: Int { 86_400 * perSecond }
        var fractionDigits: Int { String(perSecond).count - 1 }
    }

    case date
    case time(Unit)
    case timestamp(Unit, isLocal: Bool)

    /// Microseconds since 1970.
    package static let instant = TemporalFormat.timestamp(.microseconds, isLocal: false)

    /// Nil for a year outside 0 to 9999, or a time outside the day.
    package func text(of number: Int) -> String? {
        switch self {
        case .date: return Self.dateText(days: number)
        case .time(let unit): return (0..<unit.perDay).contains(number) ? Self.timeText(number, unit) : nil
        case .timestamp(let unit, let isLocal):
            var (days, time) = number.quotientAndRemainder(dividingBy: unit.perDay)
            if time < 0 { (days, time) = (days - 1, time + unit.perDay) }
            return Self.dateText(days: days).map { "\($0)T\(Self.timeText(time, unit))\(isLocal ? "" : "Z")" }
        }
    }

    /// Nil if the text has another form, is finer than the unit, or is out of the type's range.
    package func number(from text: String) -> Int? {
        var scanner = DigitScanner(text)
        let number: Int?
        switch self {
        case .date: number = Self.days(&scanner)
        case .time(let unit): number = Self.time(&scanner, unit)
        case .timestamp(let unit, let isLocal):
            guard let days = Self.days(&scanner), scanner.consume("Tt "), let time = Self.time(&scanner, unit),
                let offset = isLocal ? 0 : Self.offsetInSeconds(&scanner)
            else { return nil }
            number = Int(exactly: Int128(days) * Int128(unit.perDay) + Int128(time - offset * unit.perSecond))
        }
        return scanner.isAtEnd ? number : nil
    }

    private static func dateText(days: Int) -> String? {
        guard let date = CivilDate(daysSince1970: days), (0...9999).contains(date.year) else { return nil }
        return
            "\(String(date.year).zeroPadded(to: 4))-\(String(date.month).zeroPadded(to: 2))-\(String(date.day).zeroPadded(to: 2))"
    }

    private static func timeText(_ time: Int, _ unit: Unit) -> String {
        let (seconds, fraction) = time.quotientAndRemainder(dividingBy: unit.perSecond)
        let parts: [Int] = [seconds / 3600, seconds / 60 % 60, seconds % 60]
        let clock = parts.map { String($0).zeroPadded(to: 2) }.joined(separator: ":")
        return "\(clock).\(String(fraction).zeroPadded(to: unit.fractionDigits))"
    }

    private static func days(_ scanner: inout DigitScanner) -> Int? {
        guard let year = scanner.number(digits: 4...4), scanner.consume("-"),
            let month = scanner.number(below: 13), scanner.consume("-"), let day = scanner.number(below: 32)
        else { return nil }
        return CivilDate(year: year, month: month, day: day)?.daysSince1970
    }

    private static func time(_ scanner: inout DigitScanner, _ unit: Unit) -> Int? {
        guard let minutes = minutes(&scanner), scanner.consume(":"), let seconds = scanner.number(below: 60) else {
            return nil
        }
        var time = (minutes * 60 + seconds) * unit.perSecond
        var weight = unit.perSecond
        for digit in scanner.consume(".") ? scanner.digits() : [] {
            weight /= 10
            guard weight > 0 || digit == 0 else { return nil }
            time += Int(digit) * weight
        }
        return time
    }

    private static func offsetInSeconds(_ scanner: inout DigitScanner) -> Int? {
        if scanner.consume("Zz") { return 0 }
        guard let sign = scanner.sign(), let minutes = minutes(&scanner) else { return nil }
        return sign * minutes * 60
    }

    /// Reads `HH:MM`.
    private static func minutes(_ scanner: inout DigitScanner) -> Int? {
        guard let hours = scanner.number(below: 24), scanner.consume(":") else { return nil }
        return scanner.number(below: 60).map { hours * 60 + $0 }
    }
}

extension String {
    /// These digits with zeros in front.
    package func zeroPadded(to width: Int) -> String {
        String(repeating: "0", count: Swift.max(0, width - utf8.count)) + self
    }
}
