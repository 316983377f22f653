/// The name of an object, or the prefix of several, relative to the store's URL: `data/3f9a/0/17-c2e1`.
///
/// Its segments consist of lowercase ASCII letters, digits and hyphens. Names that users choose do not belong in a key.
/// Some servers hide folders whose names have certain dots, limit the length of a segment, or ignore case. For the same
/// reason, no key may be both the name of an object and the prefix of another.
public struct ObjectKey: Sendable, Hashable, CustomStringConvertible {
    /// The most bytes of a key. It leaves room for the store's own prefix on the strictest server, which allows 479.
    public static let longest = 200

    /// The segments, joined by slashes.
    public let description: String

    /// Reads a name from outside, such as one in a listing. Returns nil if it is no valid key.
    public init?(validating text: String) {
        guard text.utf8.count <= ObjectKey.longest else { return nil }
        let segments = text.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        guard segments.allSatisfy({ !$0.isEmpty && $0.allSatisfy(ObjectKey.isAllowed) }) else { return nil }
        description = text
    }

    /// A key that Martlet has made up. It has to be valid.
    public init(_ text: String) {
        guard let key = ObjectKey(validating: text) else { preconditionFailure("\(text) is no valid key") }
        self = key
    }

    public var segments: [String] { description.split(separator: "/").map(String.init) }

    /// Whether this key has all segments of `prefix`, and more. So `data/10` is not below `data/1`.
    public func isBelow(_ prefix: ObjectKey) -> Bool { description.hasPrefix("\(prefix)/") }

    private static func isAllowed(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "0"..."9", "-": true
        default: false
        }
    }
}
