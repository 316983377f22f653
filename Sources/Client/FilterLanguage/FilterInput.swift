import MartletRecords

/// A record as an expression sees it. All its bytes are borrowed.
package struct FilterInput {
    /// A key or a value.
    package enum Part {
        case null
        /// The stored bytes. They are text to a string function, and JSON to the selection of a field.
        case bytes(UnsafeRawBufferPointer)
        /// The stored bytes of a part that names a schema, and cannot be decoded by it.
        case undecodable(UnsafeRawBufferPointer)
        /// The JSON text that a schema or a format has made of the stored bytes.
        case decoded(UnsafeRawBufferPointer)
        /// The two JSON texts of a Protobuf message. `count == 0` needs the first, and `has(count)` the second.
        case message(withDefaults: UnsafeRawBufferPointer, withoutDefaults: UnsafeRawBufferPointer)

        @inlinable
        package init(stored bytes: UnsafeRawBufferPointer?) {
            self = if let bytes { .bytes(bytes) } else { .null }
        }

        /// The stored bytes or the JSON text. It is empty for null.
        var text: UnsafeRawBufferPointer {
            switch self {
            case .null: UnsafeRawBufferPointer(start: nil, count: 0)
            case .bytes(let text), .undecodable(let text), .decoded(let text), .message(let text, _): text
            }
        }

        var isMessage: Bool {
            if case .message = self { true } else { false }
        }
    }

    let partition: Int32
    let offset: Int64
    /// Milliseconds since 1970.
    let timestamp: Int64
    let key: Part
    let value: Part
    let headers: RecordHeaders

    package init(partition: Int32, offset: Int64, timestamp: Int64, key: Part, value: Part, headers: RecordHeaders) {
        self.partition = partition
        self.offset = offset
        self.timestamp = timestamp
        self.key = key
        self.value = value
        self.headers = headers
    }

    /// The bytes of the key, the value and the headers.
    var size: Int { key.text.count + value.text.count + headers.byteCount }
}
