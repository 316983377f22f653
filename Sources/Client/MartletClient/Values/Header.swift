/// A header of a record. A key may occur several times.
public struct Header: Hashable, Sendable {
    public var key: String
    public var value: [UInt8]?

    public init(_ key: String, _ value: [UInt8]?) { (self.key, self.value) = (key, value) }

    /// A header with text in UTF-8.
    public init(_ key: String, _ text: String) { self.init(key, Array(text.utf8)) }
}
