import CMartletLinux
import MartletClocks
import MartletTextFormats

/// Reads the system's wall clock.
public func systemWallTime() -> WallTime { WallTime(timestamp: martlet_wall_ns() / 1_000_000) }

/// Appends a time as `2026-11-25T20:45:56.192Z`.
func appendTimestamp(_ timeMs: Int64, to line: inout [UInt8]) {
    var (days, time) = Int(timeMs).quotientAndRemainder(dividingBy: 86_400_000)
    if time < 0 { (days, time) = (days - 1, time + 86_400_000) }
    guard let date = CivilDate(daysSince1970: days), date.year >= 0 else {
        line += String(timeMs).utf8
        return
    }
    let (ofDay, milliseconds) = time.quotientAndRemainder(dividingBy: 1_000)
    append(date.year, width: 4, to: &line)
    line.append(UInt8(ascii: "-"))
    append(date.month, width: 2, to: &line)
    line.append(UInt8(ascii: "-"))
    append(date.day, width: 2, to: &line)
    line.append(UInt8(ascii: "T"))
    append(ofDay / 3_600, width: 2, to: &line)
    line.append(UInt8(ascii: ":"))
    append(ofDay / 60 % 60, width: 2, to: &line)
    line.append(UInt8(ascii: ":"))
    append(ofDay % 60, width: 2, to: &line)
    line.append(UInt8(ascii: "."))
    append(milliseconds, width: 3, to: &line)
    line.append(UInt8(ascii: "Z"))
}

private func append(_ number: Int, width: Int, to line: inout [UInt8]) {
    var divisor = 1
    for _ in 1..<width { divisor *= 10 }
    while divisor > 0 {
        line.append(UInt8(ascii: "0") + UInt8(truncatingIfNeeded: number / divisor % 10))
        divisor /= 10
    }
}
