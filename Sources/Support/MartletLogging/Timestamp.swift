import CMartletLinux
import MartletClocks
import MartletTextFormats

/// Reads the system's wall clock.
public func systemWallTime() -> WallTime { WallTime(timestamp: martlet_wall_ns() / 1_000_000) }

/// Appends a time as `2026-11-25T20:45:56.192Z`.
func appendTimestamp(_ timeMs: Int64, to line: inout [UInt8]) {
    line.append(contentsOf: TemporalFormat.text(ofMilliseconds: timeMs).utf8)
}
