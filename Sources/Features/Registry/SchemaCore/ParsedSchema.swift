public import MartletTextFormats

/// A valid schema with everything that it refers to. It never changes, and any number of threads may use it at a time.
///
/// A *payload* is a record's key or value without the schema id. `messageIndexes` says which message of a Protobuf
/// file a payload is: its position among the file's messages, then among the nested ones. Other kinds ignore it.
public protocol ParsedSchema: Sendable {
    /// The text that the registry stores and serves. Texts that differ only in layout have the same one.
    var canonicalText: String { get }

    /// The text for `normalize=true`, which is also the same where only an order without meaning differs.
    var normalizedText: String { get }

    /// The memory that the schema may hold, roughly, for the limits of caches.
    var estimatedMemoryBytes: Int { get }

    /// Refuses what is tolerated in stored and imported schemas, because older registries took it, but not in a new one.
    func validateAsNew() throws(SchemaError)

    /// The reasons why a reader with this schema cannot read all that a writer with the other one may write.
    func incompatibilities(withWriter writer: Self) -> [Incompatibility]

    /// The changes since an earlier version that are compatible, but can make a reader take a record for something else.
    ///
    /// - Returns: at most 100 sentences, without capital or full stop.
    func warnings(since earlier: Self) -> [String]

    /// The name that the record name strategies use: the full name of an Avro type or a Protobuf message, or the title
    /// of a JSON schema.
    func recordName(messageIndexes: [Int]) -> String?

    /// Checks that `payload` is exactly one value of this schema. Time and memory are bounded by the payload's size.
    func validate(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int]) throws(PayloadError)

    /// As `validate`, but gives up if that takes more than `steps`. A step is about the work of reading one byte.
    ///
    /// - Returns: false if it gave up, which says nothing about the payload.
    func validate(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int], within steps: Int) throws(PayloadError)
        -> Bool

    /// The payload as JSON for people, which `encode` takes back.
    func decode(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int]) throws(PayloadError) -> JSON

    /// The payload for a value that a person wrote.
    func encode(_ value: JSON, messageIndexes: [Int]) throws(PayloadError) -> [UInt8]

    /// What becomes of a payload if its JSON is encoded again.
    ///
    /// - Parameter value: what `decode` has returned for `payload`.
    func roundTrip(of payload: UnsafeRawBufferPointer, decodedAs value: JSON, messageIndexes: [Int]) -> RoundTrip

    /// A value for `sample(messageIndexes:)`, which checks it; nil if none was found within a `SampleBudget`.
    func proposeSample(_ extent: SampleExtent, messageIndexes: [Int]) -> JSON?
}

extension ParsedSchema {
    public var estimatedMemoryBytes: Int { 4_096 + 8 * canonicalText.utf8.count }

    /// - Throws: never in this default implementation.
    public func validateAsNew() throws(SchemaError) {}

    public func warnings(since earlier: Self) -> [String] { [] }

    /// For the kinds that take one pass over a payload.
    ///
    /// - Throws: if the payload is not a value of this schema.
    public func validate(_ payload: UnsafeRawBufferPointer, messageIndexes: [Int], within steps: Int)
        throws(PayloadError) -> Bool
    {
        guard payload.count <= steps else { return false }
        try validate(payload, messageIndexes: messageIndexes)
        return true
    }
}

/// How a payload that was decoded and encoded again compares with the original.
public enum RoundTrip: Sendable {
    case sameBytes
    /// Readers get the same value from other bytes, for example with other white space or another order of fields.
    case sameValue
    /// Something is lost or changed, or the JSON cannot be encoded.
    case lossy
}

/// A schema that another one refers to.
public struct SchemaDependency: Sendable, Hashable {
    /// What the referring schema calls it: an Avro type's full name, the path of an `import`, or the URI of a `$ref`.
    public let name: String
    public let text: String

    public init(name: String, text: String) {
        self.name = name
        self.text = text
    }
}

/// One reason why a reader cannot read what a writer writes.
public struct Incompatibility: Sendable, Equatable {
    /// The name by which other registries know the rule, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    public let rule: String
    /// The place in the data, such as `PageView.visitor.country`.
    public let path: String
    /// What breaks, in terms of "the reader" and "the writer"; without capital or full stop.
    public let problem: String
    /// What to change if the reader's schema is the new one; an imperative without capital or full stop.
    public let adviceForReader: String
    /// What to change if the writer's schema is the new one.
    public let adviceForWriter: String

    public init(rule: String, path: String, problem: String, adviceForReader: String, adviceForWriter: String) {
        self.rule = rule
        self.path = path
        self.problem = problem
        self.adviceForReader = adviceForReader
        self.adviceForWriter = adviceForWriter
    }
}

/// Why a text was not taken as a schema.
public struct SchemaError: Error, Equatable, CustomStringConvertible {
    public let description: String
    /// Whether the machine is at fault instead of the text, so that another attempt may succeed.
    public let isTemporary: Bool

    public init(_ description: String, isTemporary: Bool = false) {
        self.description = description
        self.isTemporary = isTemporary
    }
}

/// Why a payload or a value does not fit a schema, and where.
public struct PayloadError: Error, Equatable, CustomStringConvertible {
    public let description: String

    public init(_ description: String) { self.description = description }
}
