package import FoundationEssentials
import MartletTextFormats

extension JSONDecoder {
    /// Decodes a key or a value, and throws if a map in it would lose an entry.
    ///
    /// Foundation keeps only one of the entries whose keys are equal in Swift. Those can be a repeated name, two Unicode forms
    /// of one text, or `1` and `01` for an `Int`.
    package func value<Value: Decodable>(_: Value.Type, from bytes: [UInt8]) throws -> Value {
        let maps = Shared<[[any CodingKey]]>([])
        let value = try pathsOfMaps.withValue(maps) { try decode(Complete<Value>.self, from: Data(bytes)).value }
        let paths = maps.withLock { $0 }
        // Foundation merges equal names before any container shows them, so they are searched in the text.
        guard !paths.isEmpty, let json = try? JSON(bytes) else { return value }
        for repeated in json.repeatedNames() where convertsKeys || paths.contains(where: repeated.isInObject) {
            throw KafkaError(.serialization, "a map has several keys that equal \(JSON.string(repeated.name))")
        }
        return value
    }

    /// Whether the keys in a coding path may differ from the names in the text.
    private var convertsKeys: Bool {
        if case .useDefaultKeys = keyDecodingStrategy { false } else { true }
    }
}

/// Collects the coding paths of the objects that the current call has read as maps. `init(from:)` can get no other argument.
private let pathsOfMaps = TaskLocal<Shared<[[any CodingKey]]>?>(wrappedValue: nil)

private func noteMap(at path: [any CodingKey]) { pathsOfMaps.get()?.withLock { $0.append(path) } }

private struct RepeatedName {
    let name: String
    /// The names and indexes that lead to the object.
    var path: [String] = []

    func isInObject(at codingPath: [any CodingKey]) -> Bool {
        path.elementsEqual(codingPath) { step, key in step == key.stringValue || step == key.intValue?.description }
    }
}

extension JSON {
    /// The first repeated name of each object in this value.
    fileprivate func repeatedNames() -> [RepeatedName] {
        var found: [RepeatedName] = []
        func search(_ child: JSON, at step: @autoclosure () -> String) {
            found += child.repeatedNames().map { RepeatedName(name: $0.name, path: [step()] + $0.path) }
        }
        switch self {
        case .array(let elements):
            for (index, element) in elements.enumerated() { search(element, at: "\(index)") }
        case .object(let members):
            var names: Set<String> = []
            if let repeated = members.first(where: { !names.insert($0.name).inserted }) {
                found.append(RepeatedName(name: repeated.name))
            }
            for member in members { search(member.value, at: member.name) }
        default: break
        }
        return found
    }
}

/// Decodes as its value does, but checks every map in it.
private struct Complete<Value: Decodable>: Decodable {
    let value: Value

    init(from decoder: any Decoder) throws {
        if Value.self is any JSONLeaf.Type {
            value = try decoder.singleValueContainer().decode(Value.self)
        } else if let map = Value.self as? any DecodableMap.Type, let decoded = try map.init(all: decoder) as? Value {
            value = decoded
        } else {
            value = try Value(from: CheckingDecoder(base: decoder))
        }
    }
}

private protocol DecodableMap {
    init(all decoder: any Decoder) throws
}

extension Dictionary: DecodableMap where Key: Decodable, Value: Decodable {
    fileprivate init(all decoder: any Decoder) throws {
        // Foundation has to see a dictionary, because it exempts those from `keyDecodingStrategy`.
        self = try decoder.singleValueContainer().decode([Key: Complete<Value>].self).mapValues(\.value)
        let entryCount: Int
        if Self.isCodedAsObject {
            noteMap(at: decoder.codingPath)
            entryCount = Key.self == String.self ? count : try decoder.container(keyedBy: AnyKey.self).allKeys.count
        } else {
            entryCount = (try decoder.unkeyedContainer().count ?? 0) / 2
        }
        guard entryCount <= count else {
            throw KafkaError(.serialization, "a map has \(entryCount) entries, but only \(count) different keys")
        }
    }
}

private struct AnyKey: CodingKey {
    let stringValue: String
    var intValue: Int? { nil }

    init(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
}

// MARK: - Containers that decode each nested value as `Complete`

private struct CheckingDecoder: Decoder {
    let base: any Decoder

    var codingPath: [any CodingKey] { base.codingPath }
    var userInfo: [CodingUserInfoKey: Any] { base.userInfo }

    func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
        KeyedDecodingContainer(CheckingKeyedContainer(base: try base.container(keyedBy: type)))
    }

    func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
        CheckingUnkeyedContainer(base: try base.unkeyedContainer())
    }

    func singleValueContainer() throws -> any SingleValueDecodingContainer {
        CheckingSingleContainer(base: try base.singleValueContainer())
    }
}

private struct CheckingSingleContainer: SingleValueDecodingContainer {
    let base: any SingleValueDecodingContainer

    var codingPath: [any CodingKey] { base.codingPath }

    func decodeNil() -> Bool { base.decodeNil() }
    func decode<Value: Decodable>(_: Value.Type) throws -> Value { try base.decode(Complete<Value>.self).value }
    // The protocol's defaults for these two would throw.
    func decode(_ type: Int128.Type) throws -> Int128 { try base.decode(type) }
    func decode(_ type: UInt128.Type) throws -> UInt128 { try base.decode(type) }
}

private struct CheckingKeyedContainer<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let base: KeyedDecodingContainer<Key>

    var codingPath: [any CodingKey] { base.codingPath }

    /// A type that asks for all keys reads the object as a map.
    var allKeys: [Key] {
        noteMap(at: codingPath)
        return base.allKeys
    }

    func contains(_ key: Key) -> Bool { base.contains(key) }
    func decodeNil(forKey key: Key) throws -> Bool { try base.decodeNil(forKey: key) }

    // The commonest fields take Foundation's short path.
    func decode(_ type: Bool.Type, forKey key: Key) throws -> Bool { try base.decode(type, forKey: key) }
    func decode(_ type: String.Type, forKey key: Key) throws -> String { try base.decode(type, forKey: key) }
    func decode(_ type: Double.Type, forKey key: Key) throws -> Double { try base.decode(type, forKey: key) }
    func decode(_ type: Int.Type, forKey key: Key) throws -> Int { try base.decode(type, forKey: key) }
    func decode(_ type: Int64.Type, forKey key: Key) throws -> Int64 { try base.decode(type, forKey: key) }
    func decode(_ type: Int128.Type, forKey key: Key) throws -> Int128 { try base.decode(type, forKey: key) }
    func decode(_ type: UInt128.Type, forKey key: Key) throws -> UInt128 { try base.decode(type, forKey: key) }

    func decode<Value: Decodable>(_: Value.Type, forKey key: Key) throws -> Value {
        try base.decode(Complete<Value>.self, forKey: key).value
    }

    func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key) throws
        -> KeyedDecodingContainer<Nested>
    {
        let nested = try base.nestedContainer(keyedBy: type, forKey: key)
        return KeyedDecodingContainer(CheckingKeyedContainer<Nested>(base: nested))
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
        CheckingUnkeyedContainer(base: try base.nestedUnkeyedContainer(forKey: key))
    }

    func superDecoder() throws -> any Decoder { CheckingDecoder(base: try base.superDecoder()) }

    func superDecoder(forKey key: Key) throws -> any Decoder {
        CheckingDecoder(base: try base.superDecoder(forKey: key))
    }
}

private struct CheckingUnkeyedContainer: UnkeyedDecodingContainer {
    var base: any UnkeyedDecodingContainer

    var codingPath: [any CodingKey] { base.codingPath }
    var count: Int? { base.count }
    var isAtEnd: Bool { base.isAtEnd }
    var currentIndex: Int { base.currentIndex }

    mutating func decodeNil() throws -> Bool { try base.decodeNil() }
    mutating func decode(_ type: Int128.Type) throws -> Int128 { try base.decode(type) }
    mutating func decode(_ type: UInt128.Type) throws -> UInt128 { try base.decode(type) }

    mutating func decode<Value: Decodable>(_: Value.Type) throws -> Value {
        try base.decode(Complete<Value>.self).value
    }

    mutating func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type) throws -> KeyedDecodingContainer<Nested>
    {
        KeyedDecodingContainer(CheckingKeyedContainer(base: try base.nestedContainer(keyedBy: type)))
    }

    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
        CheckingUnkeyedContainer(base: try base.nestedUnkeyedContainer())
    }

    mutating func superDecoder() throws -> any Decoder { CheckingDecoder(base: try base.superDecoder()) }
}
