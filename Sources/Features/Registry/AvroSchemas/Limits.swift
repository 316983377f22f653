/// The bounds on what a schema or a payload may cost. README.md explains them.
enum Limits {
    /// Bytes of a name or a namespace.
    static let nameLength = 1024
    /// Levels of JSON that `TextFormats` reads back.
    static let jsonDepth = 256
    static let comparisonDepth = 512
    static let payloadDepth = 2000
    static let incompatibilities = 100
    /// Array items in one payload that take no bytes.
    static let emptyItems = 100_000
    /// Steps of one comparison, one check of defaults, or one conversion between a payload and JSON.
    static let steps = 2_000_000
    static let encodedBytes = 64 << 20
    static let decimalDigits = 1000
    static let decimalBytes = 512
}

/// Counts the steps of work that a small input can multiply.
struct Budget {
    private var remaining: Int

    init(extra: Int = 0, atMost maximum: Int = .max) { remaining = min(Limits.steps + extra, maximum) }

    /// Returns false once more has been spent than there was.
    mutating func spend(_ steps: Int = 1) -> Bool {
        remaining -= steps
        return remaining >= 0
    }

    /// Spends what it takes to hash or scan a text.
    mutating func spend(on text: ExactString) -> Bool { spend(1 + text.description.utf8.count / 32) }
}
