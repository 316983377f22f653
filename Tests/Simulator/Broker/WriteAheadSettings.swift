import MartletBytes

/// Settings with which a run of a few seconds fills, recycles and flushes what a broker's defaults would keep for minutes.
func writeAheadSettings(using generator: inout SeededGenerator) -> [(String, String)] {
    func oneOf(_ values: Int...) -> String { "\(values.randomElement(using: &generator) ?? 0)" }
    let settings = [
        ("martlet.wal.max.bytes", oneOf(0, 32 << 10, 64 << 10, 128 << 10, 128 << 10, 512 << 10, 512 << 10, 2 << 20)),
        ("martlet.wal.buffer.bytes", oneOf(16 << 10, 1 << 20)),
        ("martlet.wal.buffer.min.partitions", oneOf(1, 1, 2, 5)),
    ]
    // Half of the brokers also serve only one consumer in a tick.
    return settings + [("martlet.fetch.tick.partitions", settings[2].1 == "1" ? "1" : "128")]
}
