import MartletPlainText

/// Converts values with units, such as `7d` and `10GiB`, to the numbers that brokers take.
package enum SettingUnits {
    private static let sizes: [Substring: Int64] = [
        "B": 1, "kB": 1_000, "KB": 1_000, "MB": 1_000_000, "GB": 1_000_000_000, "TB": 1_000_000_000_000,
        "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40,
    ]

    /// The setting's name says which units it may have. Any other value stays as it is, for the broker to judge.
    package static func expand(_ value: String, of name: String) -> String {
        let digits = value.prefix { $0.isASCII && $0.isNumber }
        guard let count = Int64(digits) else { return value }
        let unit = value[digits.endIndex...]
        let words = name.split(separator: ".")
        if words.last == "ms" { return Instant.duration(value).map { "\($0)" } ?? value }
        let isSize =
            words.contains("bytes")
            || ["_byte_rate", ".throttled.rate", ".buffer.size"].contains(where: name.hasSuffix)
        guard isSize, let size = sizes[unit], count <= .max / size else { return value }
        return "\(count * size)"
    }
}
