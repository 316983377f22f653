import MartletClient

/// Sorts and checks the maps in the wire format of a message.
///
/// The wire format leaves the order of a map's entries open, and libraries write them in that of a hash table. A reader keeps
/// only the last of the entries whose keys it holds equal.
struct ProtobufMaps: Sendable {
    private struct Field {
        let number: UInt64
        /// With the tag.
        let range: Range<Int>
        /// The bytes behind the length; nil for a number.
        let content: Range<Int>?
        /// The bits of a number.
        let bits: UInt64
    }

    /// Keys compare as in Swift, which is the order of SwiftProtobuf's deterministic mode.
    private enum Key: Hashable, Comparable {
        case number(Int128)
        case text(String)
    }

    private struct Entry {
        let key: Key
        let range: Range<Int>
    }

    /// Libraries refuse deeper messages.
    private static let maximumDepth = 100

    private let outline: ProtobufOutline
    private let root: String

    /// Returns nil if the message cannot hold a map.
    init?(schema: String, messageIndexes: [Int]) {
        outline = ProtobufOutline(schema)
        guard let root = outline.name(at: messageIndexes), outline.canHoldMap(root) else { return nil }
        self.root = root
    }

    /// Returns the message with the entries of each map in the order of their keys. Nothing else moves.
    func sorted(_ message: [UInt8]) -> [UInt8] {
        var message = message
        forEachMap(of: root, in: message.indices, of: &message, depth: 0) { entries, message in
            // A library writes the entries of a map one after the other.
            guard zip(entries, entries.dropFirst()).allSatisfy({ $0.range.upperBound == $1.range.lowerBound }) else {
                return
            }
            let sorted = entries.sorted { $0.key < $1.key }.flatMap { message[$0.range] }
            let start = entries[0].range.lowerBound
            message.replaceSubrange(start..<start + sorted.count, with: sorted)
        }
        return message
    }

    /// Throws if a map has entries with equal keys.
    func checkKeysDiffer(in message: [UInt8]) throws(KafkaError) {
        var message = message
        var error: KafkaError?
        forEachMap(of: root, in: message.indices, of: &message, depth: 0) { entries, _ in
            let count = Set(entries.map(\.key)).count
            guard count < entries.count else { return }
            error = KafkaError(.serialization, "a map has \(entries.count) entries, but only \(count) different keys")
        }
        if let error { throw error }
    }

    /// Visits the maps that are not empty, inner ones first. What is malformed is left for the application's library to refuse.
    private func forEachMap(
        of type: String, in range: Range<Int>, of bytes: inout [UInt8], depth: Int,
        _ visit: ([Entry], inout [UInt8]) -> Void
    ) {
        guard depth < Self.maximumDepth, let declared = outline.fields[type] else { return }
        var maps: [UInt64: [Entry]] = [:]
        for field in Self.fields(in: range, of: bytes) {
            guard let declaration = declared[field.number], let content = field.content else { continue }
            var messages = [content]
            if let keyType = declaration.keyType {
                let parts = Self.fields(in: content, of: bytes)
                let key = Self.key(parts.last { $0.number == 1 }, ofType: keyType, in: bytes)
                maps[field.number, default: []].append(Entry(key: key, range: field.range))
                messages = parts.filter { $0.number == 2 }.compactMap(\.content)
            }
            for message in messages {
                forEachMap(of: declaration.type, in: message, of: &bytes, depth: depth + 1, visit)
            }
        }
        for entries in maps.values { visit(entries, &bytes) }
    }

    /// - Parameter field: nil if the entry leaves its key out, which then is zero or empty.
    private static func key(_ field: Field?, ofType type: String, in bytes: [UInt8]) -> Key {
        let bits = field?.bits ?? 0
        switch type {
        case "string": return .text(String(decoding: bytes[field?.content ?? 0..<0], as: UTF8.self))
        case "int32", "sfixed32": return .number(Int128(Int32(truncatingIfNeeded: bits)))
        case "int64", "sfixed64": return .number(Int128(Int64(bitPattern: bits)))
        case "sint32", "sint64": return .number(Int128(bits >> 1) ^ -Int128(bits & 1))
        default: return .number(Int128(bits))
        }
    }

    /// The fields of a message, up to the first malformed one.
    private static func fields(in range: Range<Int>, of bytes: [UInt8]) -> [Field] {
        var rest = bytes[range]
        var fields: [Field] = []
        var openGroups = 0
        while case let start = rest.startIndex, let tag = rest.popVarint() {
            var content: Range<Int>?
            var bits: UInt64? = 0
            switch tag & 7 {
            case 0: bits = rest.popVarint()
            case 1: bits = rest.popFixed(byteCount: 8)
            case 5: bits = rest.popFixed(byteCount: 4)
            case 2:
                guard let length = rest.popVarint(), length <= rest.count else { return fields }
                content = rest.startIndex..<rest.startIndex + Int(length)
                rest = rest.dropFirst(Int(length))
            case 3: openGroups += 1
            case 4: openGroups -= 1
            default: return fields
            }
            guard let bits else { return fields }
            // The fields of a group have numbers of their own.
            guard openGroups == 0 else { continue }
            fields.append(Field(number: tag >> 3, range: start..<rest.startIndex, content: content, bits: bits))
        }
        return fields
    }
}

extension ArraySlice<UInt8> {
    fileprivate mutating func popVarint() -> UInt64? {
        var value: UInt64 = 0
        for shift in stride(from: 0, to: 64, by: 7) {
            guard let byte = popFirst() else { return nil }
            value |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return value }
        }
        return nil
    }

    fileprivate mutating func popFixed(byteCount: Int) -> UInt64? {
        guard count >= byteCount else { return nil }
        let value = prefix(byteCount).reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        self = dropFirst(byteCount)
        return value
    }
}
