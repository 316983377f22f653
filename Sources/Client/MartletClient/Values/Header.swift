/// A header of a record. A key may occur several times.
public struct Header: Hashable, Sendable {
    public var key: String
    public var value: [UInt8]?

    public init(_ key: String, _ value: [UInt8]?) {
        self.key = key
        self.value = value
    }

    /// A header with text in UTF-8.
    public init(_ key: String, _ text: String) { self.init(key, Array(text.utf8)) }
}

extension [Header] {
    /// The value of the last header with this key, as UTF-8. It is nil if there is none, or its value is not UTF-8.
    ///
    /// Setting it removes all other headers with the key. A tracer's injector and extractor need nothing else.
    public subscript(text key: String) -> String? {
        get { last { $0.key == key }?.value.flatMap { String(validating: $0, as: UTF8.self) } }
        set {
            removeAll { $0.key == key }
            if let newValue { append(Header(key, newValue)) }
        }
    }
}
