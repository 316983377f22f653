/// A string that compares as Java's do: equal only to the same code points, and ordered by UTF-16 code units.
struct ExactString: Hashable, Comparable, CustomStringConvertible {
    let description: String

    init(_ text: String) { description = text }

    var isEmpty: Bool { description.isEmpty }

    /// Whether this is a letter or underscore followed by letters, digits and underscores, in any script of
    /// Unicode's basic plane.
    var isIdentifier: Bool {
        !isEmpty
            && description.unicodeScalars.enumerated().allSatisfy { position, scalar in
                switch scalar {
                case "a"..."z", "A"..."Z", "_": return true
                case "\u{10000}"...: return false
                default: break
                }
                switch scalar.properties.generalCategory {
                case .uppercaseLetter, .lowercaseLetter, .titlecaseLetter, .modifierLetter, .otherLetter: return true
                case .decimalNumber: return position > 0
                default: return false
                }
            }
    }

    static func == (left: Self, right: Self) -> Bool {
        left.withBytes { left in
            right.withBytes { right in
                left.count == right.count && (left.baseAddress == right.baseAddress || left.elementsEqual(right))
            }
        }
    }

    static func < (left: Self, right: Self) -> Bool {
        left.description.utf16.lexicographicallyPrecedes(right.description.utf16)
    }

    func hash(into hasher: inout Hasher) {
        withBytes { hasher.combine(bytes: $0) }
        hasher.combine(UInt8.max)
    }

    private func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
        var text = description
        return text.withUTF8 { body(UnsafeRawBufferPointer($0)) }
    }
}

/// The name of a type with its namespace, which is empty for the null namespace.
struct FullName: Hashable, Comparable, CustomStringConvertible {
    let namespace: ExactString
    let simple: ExactString

    /// A name with a dot brings its own namespace; any other is in the enclosing one.
    init(_ text: String, in enclosing: ExactString = ExactString("")) {
        let bytes = text.utf8
        guard let dot = bytes.lastIndex(of: UInt8(ascii: ".")) else {
            namespace = enclosing
            simple = ExactString(text)
            return
        }
        namespace = ExactString(String(decoding: bytes[..<dot], as: UTF8.self))
        simple = ExactString(String(decoding: bytes[dot...].dropFirst(), as: UTF8.self))
    }

    var description: String { namespace.isEmpty ? simple.description : "\(namespace).\(simple)" }

    /// The name as it is written inside a namespace.
    func relative(to enclosing: ExactString) -> String {
        namespace == enclosing && Kind(rawValue: simple.description) == nil ? simple.description : description
    }

    static func < (left: Self, right: Self) -> Bool {
        if left.namespace == right.namespace { return left.simple < right.simple }
        return ExactString(left.description) < ExactString(right.description)
    }
}

extension Array where Element: Hashable {
    /// The first occurrence of each element.
    var distinct: [Element] {
        var seen: Set<Element> = []
        return filter { seen.insert($0).inserted }
    }
}

extension Collection {
    /// The first ten elements, for a message.
    func listed(_ name: (Element) -> String) -> String {
        prefix(10).map(name).joined(separator: ", ") + (count > 10 ? " and \(count - 10) more" : "")
    }
}
