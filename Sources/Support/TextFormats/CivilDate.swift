import Glibc

/// A day of the proleptic Gregorian calendar, as libc computes it. The year before 1 is 0.
public struct CivilDate: Equatable, Sendable {
    public let year: Int
    /// From 1 to 12.
    public let month: Int
    /// From 1 to 31.
    public let day: Int
    public let daysSince1970: Int

    /// libc is asked about noon, so that the day is right even where the time zone makes it count leap seconds.
    private static let noon = 43_200
    private static let secondsPerDay = 86_400

    /// Nil if the year does not fit 32 bits.
    public init?(daysSince1970: Int) {
        var time = tm()
        guard var seconds = Int(exactly: Int128(daysSince1970) * Int128(Self.secondsPerDay) + Int128(Self.noon)),
            gmtime_r(&seconds, &time) != nil
        else { return nil }
        year = Int(time.tm_year) + 1900
        month = Int(time.tm_mon) + 1
        day = Int(time.tm_mday)
        self.daysSince1970 = daysSince1970
    }

    /// Nil if there is no such day, or the year is outside 0 to 9999.
    public init?(year: Int, month: Int, day: Int) {
        guard (0...9999).contains(year), (1...12).contains(month), (1...31).contains(day) else { return nil }
        var time = tm()
        time.tm_year = Int32(year - 1900)
        time.tm_mon = Int32(month - 1)
        time.tm_mday = Int32(day)
        time.tm_hour = 12
        let seconds = timegm(&time)
        // `timegm` moves a day past the end of its month into the next.
        guard time.tm_mday == day else { return nil }
        self.year = year
        self.month = month
        self.day = day
        daysSince1970 = seconds / Self.secondsPerDay - (seconds < 0 ? 1 : 0)
    }
}
