public import MartletTextFormats

/// A value that shows what the records of a schema look like, in the JSON that `ParsedSchema.encode` takes.
public struct SchemaSample: Sendable {
    /// The most bytes that the text of a sample has.
    public static let maximumBytes = 64 << 10
    /// The most objects and arrays that a sample has within each other.
    public static let maximumDepth = 32

    /// Nil if the schema has no value within the limits.
    public let value: JSON?
    /// Why there is no valid sample; nil if `value` is one. A value with a problem is a draft for a person to correct.
    public let problem: String?
}

/// How much of a schema a sample shows.
public enum SampleExtent: Sendable {
    /// Optional fields have values, and arrays and maps have an item, unless that would repeat a recursive type.
    case full
    /// Only what the schema requires.
    case minimal
}

/// Limits the work for one sample. A small schema can describe a value of exponential size.
public struct SampleBudget {
    /// The price of making one value. A step is about the work of reading one byte.
    private static let stepsPerValue = 64

    private var remainingSteps = 4_000_000

    public init() {}

    public var isExhausted: Bool { remainingSteps <= 0 }

    /// Pays for one value and for `steps` more. Returns false if the budget is exhausted by that.
    @discardableResult
    public mutating func spend(_ steps: Int = 0) -> Bool {
        remainingSteps -= min(steps, remainingSteps)
        remainingSteps -= min(Self.stepsPerValue, remainingSteps)
        return !isExhausted
    }
}

/// The values that the samples of all kinds of schema use.
public enum SampleValue {
    public static let text = "text"
    public static let mapKey = "key"
    public static let uuid = "123e4567-e89b-12d3-a456-426614174000"
    public static let timestamp = "2026-01-01T12:00:00Z"
    /// The day of `timestamp`.
    public static let daysSince1970 = 20_454
}

extension ParsedSchema {
    /// Returns the full sample, or the minimal one if the full one is too large or invalid. Each is checked by encoding
    /// it, so this may wait for another process, as `encode` does.
    public func sample(messageIndexes: [Int]) -> SchemaSample {
        var firstInvalid: SchemaSample?
        for extent in [SampleExtent.full, .minimal] {
            guard let value = proposeSample(extent, messageIndexes: messageIndexes),
                value.serialized.count <= SchemaSample.maximumBytes
            else { continue }
            do {
                _ = try encode(value, messageIndexes: messageIndexes)
                return SchemaSample(value: value, problem: nil)
            } catch {
                firstInvalid = firstInvalid ?? SchemaSample(value: value, problem: error.description)
            }
        }
        let limits = "\(SchemaSample.maximumBytes >> 10) KiB and \(SchemaSample.maximumDepth) levels"
        return firstInvalid ?? SchemaSample(value: nil, problem: "no value of at most \(limits) was found")
    }
}
