import CMartletLinux
import MartletTextFormats

/// Milliseconds since 1970 by the system's clock.
public func wallClockMs() -> Int64 { martlet_wall_ns() / 1_000_000 }

/// Appends a time as `2026-11-25T20:45:56.192Z`.
func appendTimestamp(_ timeMs: Int64, to line: inout [UInt8]) {
    line.append(contentsOf: TemporalFormat.text(ofMilliseconds: timeMs).utf8)
}
