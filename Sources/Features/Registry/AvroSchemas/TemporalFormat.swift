/// Converts between the numbers of dates, times and timestamps and their texts (RFC 3339).
enum TemporalFormat {
    enum Unit: Int {
        case milliseconds = 1000
        case microseconds = 1_000_000
        case nanoseconds = 1_000_000_000

        var perSecond: Int { rawValue }
        var perDay: Int { 86_400 * perSecond }
        var fractionDigits: Int { String(perSecond).count - 1 }
    }

    case date
    case time(Unit)
    case timestamp(Unit, isLocal: Bool)

    /// Nil for a year outside 0 to 9999, or a time outside the day.
    func text(of number: Int) -> String? {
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
    func number(from text: String) -> Int? {
        var scanner = DigitScanner(text)
        let number: Int?
        switch self {
        case .date: number = Self.days(&scanner)
        case .time(let unit): number = Self.time(&scanner, unit)
        case .timestamp(let unit, let isLocal):
            guard let days = Self.days(&scanner), scanner.take("Tt "), let time = Self.time(&scanner, unit),
                let offset = isLocal ? 0 : Self.offsetInSeconds(&scanner)
            else { return nil }
            number = Int(exactly: Int128(days) * Int128(unit.perDay) + Int128(time - offset * unit.perSecond))
        }
        return scanner.isAtEnd ? number : nil
    }

    /// The days from 1970-01-01 to the first day of a year, which is not negative, in the Gregorian calendar.
    private static func start(ofYear year: Int) -> Int {
        let leapDays = (year + 3) / 4 - (year + 99) / 100 + (year + 399) / 400
        return 365 * year + leapDays - 719_528
    }

    private static func monthLengths(inYear year: Int) -> [Int] {
        let isLeap = start(ofYear: year + 1) - start(ofYear: year) == 366
        return [31, isLeap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
    }

    private static func dateText(days: Int) -> String? {
        guard (start(ofYear: 0)..<start(ofYear: 10_000)).contains(days) else { return nil }
        var year = (days - start(ofYear: 0)) / 365
        while start(ofYear: year) > days { year -= 1 }
        var (month, day) = (1, days - start(ofYear: year) + 1)
        for length in monthLengths(inYear: year) {
            guard day > length else { break }
            (month, day) = (month + 1, day - length)
        }
        return "\(String(year).padded(to: 4))-\(String(month).padded(to: 2))-\(String(day).padded(to: 2))"
    }

    private static func timeText(_ time: Int, _ unit: Unit) -> String {
        let (seconds, fraction) = time.quotientAndRemainder(dividingBy: unit.perSecond)
        let parts: [Int] = [seconds / 3600, seconds / 60 % 60, seconds % 60]
        let clock = parts.map { String($0).padded(to: 2) }.joined(separator: ":")
        return "\(clock).\(String(fraction).padded(to: unit.fractionDigits))"
    }

    private static func days(_ scanner: inout DigitScanner) -> Int? {
        guard let year = scanner.number(digits: 4...4), scanner.take("-"),
            let month = scanner.number(below: 13), month > 0, scanner.take("-")
        else { return nil }
        let lengths = monthLengths(inYear: year)
        guard let day = scanner.number(below: lengths[month - 1] + 1), day > 0 else { return nil }
        return start(ofYear: year) + lengths.prefix(month - 1).reduce(0, +) + day - 1
    }

    private static func time(_ scanner: inout DigitScanner, _ unit: Unit) -> Int? {
        guard let minutes = minutes(&scanner), scanner.take(":"), let seconds = scanner.number(below: 60) else {
            return nil
        }
        var time = (minutes * 60 + seconds) * unit.perSecond
        var weight = unit.perSecond
        for digit in scanner.take(".") ? scanner.digits() : [] {
            weight /= 10
            guard weight > 0 || digit == 0 else { return nil }
            time += Int(digit) * weight
        }
        return time
    }

    private static func offsetInSeconds(_ scanner: inout DigitScanner) -> Int? {
        if scanner.take("Zz") { return 0 }
        guard let sign = scanner.sign(), let minutes = minutes(&scanner) else { return nil }
        return sign * minutes * 60
    }

    /// Reads `HH:MM`.
    private static func minutes(_ scanner: inout DigitScanner) -> Int? {
        guard let hours = scanner.number(below: 24), scanner.take(":") else { return nil }
        return scanner.number(below: 60).map { hours * 60 + $0 }
    }
}
