package import FoundationEssentials

extension JSONEncoder {
    /// Encodes a key or a value. A key gets the same bytes in every process, since they choose its partition and its state.
    ///
    /// Swift iterates a `Set` or a `Dictionary` in another order in each process. So in a key, the members of an object are
    /// sorted by name, and the elements of a set and the entries of any other dictionary by their JSON text.
    package func bytes(of value: some Encodable, context: SerdeContext) throws -> [UInt8] {
        guard context.isKey else { return Array(try encode(value)) }
        return try sortingMembers().sortedBytes(of: value)
    }

    fileprivate func sortedBytes(of value: some Encodable) throws -> [UInt8] {
        Array(try encode(Sorted(value, by: self)))
    }

    /// The application may use its encoder elsewhere, so that one is not changed.
    private func sortingMembers() -> JSONEncoder {
        if outputFormatting.contains(.sortedKeys) { return self }
        let copy = JSONEncoder()
        copy.outputFormatting = outputFormatting.union(.sortedKeys)
        copy.dateEncodingStrategy = dateEncodingStrategy
        copy.dataEncodingStrategy = dataEncodingStrategy
        copy.keyEncodingStrategy = keyEncodingStrategy
        copy.nonConformingFloatEncodingStrategy = nonConformingFloatEncodingStrategy
        copy.userInfo = userInfo
        return copy
    }
}

/// Encodes as its value does, but with every set and dictionary in it sorted.
private struct Sorted<Value: Encodable>: Encodable {
    private let value: Value
    /// Makes the texts by which elements are compared.
    private let json: JSONEncoder

    init(_ value: Value, by json: JSONEncoder) {
        self.value = value
        self.json = json
    }

    func encode(to encoder: any Encoder) throws {
        if Value.self is any JSONLeaf.Type {
            var container = encoder.singleValueContainer()
            try container.encode(value)
        } else if type(of: value) is any UnorderedCollection.Type, let collection = value as? any UnorderedCollection {
            try collection.encode(to: encoder, sortedBy: json)
        } else {
            try value.encode(to: SortingEncoder(base: encoder, json: json))
        }
    }
}

private protocol UnorderedCollection {
    func encode(to encoder: any Encoder, sortedBy json: JSONEncoder) throws
}

extension Set: UnorderedCollection where Element: Encodable {
    fileprivate func encode(to encoder: any Encoder, sortedBy json: JSONEncoder) throws {
        var container = encoder.unkeyedContainer()
        for element in try sorted(byText: { try json.sortedBytes(of: $0) }) {
            try container.encode(Sorted(element, by: json))
        }
    }
}

extension Dictionary: UnorderedCollection where Key: Encodable, Value: Encodable {
    fileprivate func encode(to encoder: any Encoder, sortedBy json: JSONEncoder) throws {
        if Self.isCodedAsObject {
            // Foundation has to see a dictionary, because it exempts those from `keyEncodingStrategy`.
            var container = encoder.singleValueContainer()
            return try container.encode(mapValues { Sorted($0, by: json) })
        }
        var container = encoder.unkeyedContainer()
        for (key, value) in try sorted(byText: { try json.sortedBytes(of: $0.key) + json.sortedBytes(of: $0.value) }) {
            try container.encode(Sorted(key, by: json))
            try container.encode(Sorted(value, by: json))
        }
    }
}

extension Sequence {
    fileprivate func sorted(byText text: (Element) throws -> [UInt8]) rethrows -> [Element] {
        let keyed = try map { (text: try text($0), element: $0) }
        return keyed.sorted { $0.text.lexicographicallyPrecedes($1.text) }.map(\.element)
    }
}

// MARK: - Containers that wrap each nested value in `Sorted`

private struct SortingEncoder: Encoder, SingleValueEncodingContainer {
    let base: any Encoder
    let json: JSONEncoder

    var codingPath: [any CodingKey] { base.codingPath }
    var userInfo: [CodingUserInfoKey: Any] { base.userInfo }

    func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        KeyedEncodingContainer(SortingKeyedContainer(base: base.container(keyedBy: type), json: json))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        SortingUnkeyedContainer(base: base.unkeyedContainer(), json: json)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { self }

    func encodeNil() throws {
        var container = base.singleValueContainer()
        try container.encodeNil()
    }

    func encode(_ value: some Encodable) throws { try Sorted(value, by: json).encode(to: base) }
    // The protocol's defaults for these two would throw.
    func encode(_ value: Int128) throws { try value.encode(to: base) }
    func encode(_ value: UInt128) throws { try value.encode(to: base) }
}

private struct SortingKeyedContainer<Key: CodingKey>: KeyedEncodingContainerProtocol {
    var base: KeyedEncodingContainer<Key>
    let json: JSONEncoder

    var codingPath: [any CodingKey] { base.codingPath }

    mutating func encodeNil(forKey key: Key) throws { try base.encodeNil(forKey: key) }
    mutating func encode(_ value: String, forKey key: Key) throws { try base.encode(value, forKey: key) }
    mutating func encode(_ value: Int128, forKey key: Key) throws { try base.encode(value, forKey: key) }
    mutating func encode(_ value: UInt128, forKey key: Key) throws { try base.encode(value, forKey: key) }

    mutating func encode(_ value: some Encodable, forKey key: Key) throws {
        try base.encode(Sorted(value, by: json), forKey: key)
    }

    mutating func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key)
        -> KeyedEncodingContainer<Nested>
    {
        let nested = base.nestedContainer(keyedBy: type, forKey: key)
        return KeyedEncodingContainer(SortingKeyedContainer<Nested>(base: nested, json: json))
    }

    mutating func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
        SortingUnkeyedContainer(base: base.nestedUnkeyedContainer(forKey: key), json: json)
    }

    mutating func superEncoder() -> any Encoder { SortingEncoder(base: base.superEncoder(), json: json) }

    mutating func superEncoder(forKey key: Key) -> any Encoder {
        SortingEncoder(base: base.superEncoder(forKey: key), json: json)
    }
}

private struct SortingUnkeyedContainer: UnkeyedEncodingContainer {
    var base: any UnkeyedEncodingContainer
    let json: JSONEncoder

    var codingPath: [any CodingKey] { base.codingPath }
    var count: Int { base.count }

    mutating func encodeNil() throws { try base.encodeNil() }
    mutating func encode(_ value: Int128) throws { try base.encode(value) }
    mutating func encode(_ value: UInt128) throws { try base.encode(value) }
    mutating func encode(_ value: some Encodable) throws { try base.encode(Sorted(value, by: json)) }

    mutating func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type) -> KeyedEncodingContainer<Nested> {
        KeyedEncodingContainer(SortingKeyedContainer(base: base.nestedContainer(keyedBy: type), json: json))
    }

    mutating func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer {
        SortingUnkeyedContainer(base: base.nestedUnkeyedContainer(), json: json)
    }

    mutating func superEncoder() -> any Encoder { SortingEncoder(base: base.superEncoder(), json: json) }
}
