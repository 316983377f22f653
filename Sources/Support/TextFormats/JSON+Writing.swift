extension JSON: CustomStringConvertible {
    /// The value's text in UTF-8, without spaces or line ends between its parts.
    public var serialized: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(96)
        bytes.appendJSON(value: self)
        return bytes
    }

    /// The same text as `serialized`.
    public var description: String { String(decoding: serialized, as: UTF8.self) }

    /// The text for people. An array or object that does not fit into a line of `width` has a line for each of its parts.
    public func indented(width: Int) -> String { indented("", width: width, isOutermost: true) }

    private func indented(_ margin: String, width: Int, isOutermost: Bool = false) -> String {
        let inner = margin + "  "
        let parts =
            members?.map { "\(JSON.string($0.name)): \($0.value.indented(inner, width: width))" }
            ?? elements?.map { $0.indented(inner, width: width) }
        guard let parts, !parts.isEmpty else { return description }
        let (open, close) = members == nil ? ("[", "]") : ("{", "}")
        let line = open + parts.joined(separator: ", ") + close
        // A list of fields always has a line for each, so that a new field is one line of a diff.
        let isList = (elements ?? members?.map(\.value) ?? []).allSatisfy { $0.members != nil }
        if !isOutermost, !isList, margin.count + line.utf8.count <= width, !line.contains("\n") { return line }
        return "\(open)\n\(parts.map { inner + $0 }.joined(separator: ",\n"))\n\(margin)\(close)"
    }
}

extension [UInt8] {
    /// Appends the text of a value.
    public mutating func appendJSON(value: JSON) {
        switch value {
        case .null: append(contentsOf: "null".utf8)
        case .bool(let flag): append(contentsOf: (flag ? "true" : "false").utf8)
        case .number(let text): append(contentsOf: text.utf8)
        case .string(let text): appendJSON(text.utf8)
        case .array(let elements):
            append(UInt8(ascii: "["))
            appendList(elements) { $0.appendJSON(value: $1) }
            append(UInt8(ascii: "]"))
        case .object(let members):
            append(UInt8(ascii: "{"))
            appendList(members) { text, member in
                text.appendJSON(member.name.utf8)
                text.append(UInt8(ascii: ":"))
                text.appendJSON(value: member.value)
            }
            append(UInt8(ascii: "}"))
        }
    }

    /// Appends a JSON string. The escapes are those of Java's Jackson, which wrote the keys in a copied `_schemas`.
    public mutating func appendJSON(_ text: some Sequence<UInt8>) {
        append(UInt8(ascii: "\""))
        text.withContiguousStorageIfAvailable { appendEscaped($0) }
            ?? Array(text).withUnsafeBufferPointer { appendEscaped($0) }
        append(UInt8(ascii: "\""))
    }

    private mutating func appendEscaped(_ text: UnsafeBufferPointer<UInt8>) {
        var rest = text[...]
        while !rest.isEmpty {
            let plain = rest.prefix { $0 >= 32 && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }
            append(contentsOf: UnsafeBufferPointer(rebasing: plain))
            rest = rest[plain.endIndex...]
            guard let byte = rest.popFirst() else { return }
            append(UInt8(ascii: "\\"))
            switch byte {
            case 8: append(UInt8(ascii: "b"))
            case 9: append(UInt8(ascii: "t"))
            case 10: append(UInt8(ascii: "n"))
            case 12: append(UInt8(ascii: "f"))
            case 13: append(UInt8(ascii: "r"))
            case 0..<32: append(contentsOf: "u00\(byte >> 4)\(String(byte & 15, radix: 16, uppercase: true))".utf8)
            default: append(byte)
            }
        }
    }

    /// Appends each item by calling `append`, separated by commas.
    public mutating func appendList<Items: Sequence>(_ items: Items, _ append: (inout [UInt8], Items.Element) -> Void) {
        for (index, item) in items.enumerated() {
            if index > 0 { self.append(UInt8(ascii: ",")) }
            append(&self, item)
        }
    }

    /// Appends a JSON string, or `null`.
    public mutating func appendJSON(optional text: String?) {
        if let text { appendJSON(text.utf8) } else { append(contentsOf: "null".utf8) }
    }
}
