public import FoundationEssentials
public import MartletClient

/// Names the state of an operator that keeps one value for each key.
///
/// The name is part of the name of the changelog topic. If you change it, the store starts empty.
public struct Store<Key: Sendable, Value: Sendable>: Sendable {
    public let name: String
    let key: Serde<Key>
    let value: Serde<Value>
    let history: Duration

    /// - Parameters:
    ///   - name: 1 to 100 letters, digits, dots, underscores or hyphens.
    ///   - history: for a table that is joined, how long its earlier values are kept. A record of the stream is late if it is
    ///     more than this behind the stream time.
    ///   - key: equal keys must have equal bytes. It must not encode a key as null.
    ///   - value: must not encode a value as null.
    public init(_ name: String, history: Duration = .seconds(3_600), key: Serde<Key>, value: Serde<Value>) {
        self.history = history
        self.name = name
        self.key = key
        self.value = value
    }
}

/// Names the state of an aggregation in tumbling or hopping windows. Windows are aligned to 1970, in UTC.
public struct WindowStore<Key: Sendable, Value: Sendable>: Sendable {
    let store: Store<Key, Value>
    let size: Duration
    let advance: Duration
    let grace: Duration

    /// - Parameters:
    ///   - name: as for ``Store``.
    ///   - size: the length of each window.
    ///   - advance: the time between the starts of two windows. Nil is `size`, which gives tumbling windows.
    ///   - grace: a window takes records until the stream time is this far past its end.
    ///   - key: as for ``Store``.
    ///   - value: as for ``Store``.
    public init(
        _ name: String, size: Duration, advance: Duration? = nil, grace: Duration, key: Serde<Key>, value: Serde<Value>
    ) {
        store = Store(name, key: key, value: value)
        self.size = size
        self.advance = advance ?? size
        self.grace = grace
    }
}

/// Names the state of an aggregation in session windows.
public struct SessionStore<Key: Sendable, Value: Sendable>: Sendable {
    let store: Store<Key, Value>
    let gap: Duration
    let grace: Duration

    /// - Parameters:
    ///   - name: as for ``Store``.
    ///   - gap: records of a key that are at most this far apart belong to one session.
    ///   - grace: a session closes when the stream time reaches its last record's time + `gap` + `grace`.
    ///   - key: as for ``Store``.
    ///   - value: as for ``Store``.
    public init(_ name: String, gap: Duration, grace: Duration, key: Serde<Key>, value: Serde<Value>) {
        store = Store(name, key: key, value: value)
        self.gap = gap
        self.grace = grace
    }
}

/// Names the state of a join of two streams.
public struct JoinStore<Key: Sendable, Left: Sendable, Right: Sendable>: Sendable {
    let name: String
    let within: Duration
    let grace: Duration
    let key: Serde<Key>
    let left: Serde<Left>
    let right: Serde<Right>

    /// - Parameters:
    ///   - name: as for ``Store``. The join has up to four changelogs, whose names begin with it.
    ///   - within: two records match if they have the same key, and their times are at most this far apart.
    ///   - grace: how much longer a record waits for a match that is out of order.
    ///   - key: as for ``Store``.
    ///   - left: for the values of the stream on which the join is called.
    ///   - right: for the values of the other stream.
    public init(
        _ name: String, within: Duration, grace: Duration, key: Serde<Key>, left: Serde<Left>, right: Serde<Right>
    ) {
        self.name = name
        self.within = within
        self.grace = grace
        self.key = key
        self.left = left
        self.right = right
    }
}

/// A key in one window.
public struct Windowed<Key: Sendable>: Sendable {
    public let key: Key
    /// Milliseconds since 1970.
    public let startMs: Int64
    /// A tumbling or hopping window ends just before this. For a session it is the time of the last record.
    public let endMs: Int64

    public var start: Date { Date(milliseconds: startMs) }
    public var end: Date { Date(milliseconds: endMs) }

    public init(key: Key, startMs: Int64, endMs: Int64) {
        self.key = key
        self.startMs = startMs
        self.endMs = endMs
    }
}

extension Windowed: Equatable where Key: Equatable {}
extension Windowed: Hashable where Key: Hashable {}
extension Windowed: Codable where Key: Codable {}

/// A store's serdes, with the changelog as their topic. Kafka Streams names the subjects of its schemas in the same way.
///
/// Its methods are inlined, since each async call would take longer than a simple serde does.
struct StoreCodec<Key: Sendable, Value: Sendable>: Sendable {
    private let store: Store<Key, Value>
    private let keyContext: SerdeContext
    private let valueContext: SerdeContext

    init(_ store: Store<Key, Value>, applicationID: String) {
        self.store = store
        let topic = TopologyPlan.changelogName(of: store.name, applicationID: applicationID)
        keyContext = SerdeContext(topic: topic, isKey: true)
        valueContext = SerdeContext(topic: topic, isKey: false)
    }

    @inline(__always)
    func encode(key: Key) async throws -> [UInt8] { try notNull(await store.key.encode(key, context: keyContext)) }

    @inline(__always)
    func encode(value: Value) async throws -> [UInt8] {
        try notNull(await store.value.encode(value, context: valueContext))
    }

    @inline(__always)
    func decode(key: [UInt8]) async throws -> Key { try await store.key.decode(key, context: keyContext) }

    @inline(__always)
    func decode(value: [UInt8]) async throws -> Value { try await store.value.decode(value, context: valueContext) }

    /// Decodes a stored value, or returns `fallback` if there is none.
    @inline(__always)
    func decode(value: [UInt8]?, or fallback: Value) async throws -> Value {
        guard let value else { return fallback }
        return try await decode(value: value)
    }

    /// - Parameter shape: as `StoreMeaning.shape`.
    func meaning(shape: String) -> StoreMeaning {
        StoreMeaning(shape: shape) { bytes in try await store.key.reread(bytes, context: keyContext) }
    }

    private func notNull(_ bytes: [UInt8]?) throws -> [UInt8] {
        guard let bytes else { throw KafkaError(.serialization, "store \(store.name) cannot hold a null key or value") }
        return bytes
    }
}

extension Serde {
    /// Decodes a key, and encodes it again.
    func reread(_ bytes: [UInt8], context: SerdeContext) async throws -> StoreSignature.Reading {
        let key = try await decode(bytes, context: context)
        let text = (key as? any LosslessStringConvertible).map { Array($0.description.utf8) }
        return StoreSignature.Reading(bytes: try await encode(key, context: context), text: text)
    }
}
