/// `1 record`, `12,345 records`.
package func counted(_ count: some BinaryInteger, _ noun: String) -> String {
    "\(grouped(count)) \(noun)\(count == 1 ? "" : "s")"
}

/// The first few names, and how many more there are.
package func named(_ names: [String]) -> String {
    let shown = names.prefix(5).joined(separator: ", ")
    return names.count > 5 ? "\(shown) and \(grouped(names.count - 5)) more" : shown
}

/// A number with commas between thousands.
package func grouped(_ number: some BinaryInteger) -> String {
    var text = ""
    for (index, digit) in String(number).reversed().enumerated() {
        if index > 0, index % 3 == 0, digit != "-" { text.append(",") }
        text.append(digit)
    }
    return String(text.reversed())
}

/// A number of bytes as readable text: `0 B`, `812 B`, `1.5 KiB`, `24.0 GiB`.
package func byteCountText(_ bytes: Int64) -> String {
    var parts = bytes.magnitude
    guard parts >= 1024 else { return "\(bytes) B" }
    let units = ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"]
    var unit = 0
    while parts >= 1024 << 10, unit < units.count - 1 {
        parts >>= 10
        unit += 1
    }
    // Tenths are rounded down, so that 1023.99 KiB does not become 1024.0 KiB.
    let rest = (parts & 1023) * 10 / 1024
    return "\(bytes < 0 ? "-" : "")\(parts >> 10).\(rest) \(units[unit])"
}

/// A duration in nanoseconds as readable text: `830 ns`, `12.4 µs`, `3.1 ms`, `2.0 s`.
package func durationText(_ nanoseconds: Int64) -> String {
    switch nanoseconds {
    case ..<1_000: "\(nanoseconds) ns"
    case ..<1_000_000: "\(tenths(Double(nanoseconds) / 1e3)) µs"
    case ..<1_000_000_000: "\(tenths(Double(nanoseconds) / 1e6)) ms"
    default: "\(tenths(Double(nanoseconds) / 1e9)) s"
    }
}

/// The number with one digit after the point.
package func tenths(_ value: Double) -> String {
    let tenths = Int64(clampingRounded: value * 10)
    return "\(tenths / 10).\(abs(tenths % 10))"
}

extension Int64 {
    /// The nearest whole number; 0 for NaN.
    @inlinable
    package init(clampingRounded value: Double) {
        self = value.isNaN ? 0 : value >= 9.2e18 ? .max : value <= -9.2e18 ? .min : Int64(value.rounded())
    }
}
