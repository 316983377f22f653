/// Steps through the members of one JSON object, or the elements of one array, without reading what is inside them.
///
/// A tokenizer would read and copy the whole text for each record. Most filters need one or two fields, so the scanner stops
/// where the field is. It checks only what it needs to find its way, and so it accepts some texts that are not JSON.
struct JSONScanner {
    /// A member of an object, or an element of an array.
    struct Item {
        /// The member's name with its quotes; nil in an array.
        let name: UnsafeRawBufferPointer?
        /// Whether the name has a backslash.
        let isNameEscaped: Bool
        /// The text of the value.
        let value: UnsafeRawBufferPointer
    }

    /// .NET's writers put it before JSON.
    private static let byteOrderMark: (UInt8, UInt8, UInt8) = (0xEF, 0xBB, 0xBF)

    let isObject: Bool
    /// Whether `next` has ended at something that is not JSON.
    private(set) var isMalformed = false
    /// The number of bytes that were read.
    private(set) var position = 0
    private let text: UnsafeRawBufferPointer
    private var hasEnded = false
    private var hasSeenBackslash = false

    /// Returns nil unless the text begins like an object or an array.
    init?(_ text: UnsafeRawBufferPointer) {
        self.text = text
        var start = text.count >= 3 && (text[0], text[1], text[2]) == Self.byteOrderMark ? 3 : 0
        while start < text.count, text[start].isJSONSpace { start += 1 }
        guard start < text.count, text[start] == UInt8(ascii: "{") || text[start] == UInt8(ascii: "[") else {
            return nil
        }
        isObject = text[start] == UInt8(ascii: "{")
        position = start + 1
        if skip(closer) {
            hasEnded = true
            isMalformed = !skipToEnd()
        }
    }

    /// Returns nil at the end, and at a malformed item.
    @inline(__always)
    mutating func next() -> Item? {
        guard !hasEnded else { return nil }
        guard let item = readItem() else {
            isMalformed = true
            hasEnded = true
            return nil
        }
        return item
    }

    fileprivate var closer: Unicode.Scalar { isObject ? "}" : "]" }

    /// Reads an item and what follows it. A number at the end of a truncated text may have lost digits, so it does not count.
    @inline(__always)
    private mutating func readItem() -> Item? {
        var name: UnsafeRawBufferPointer?
        hasSeenBackslash = false
        if isObject {
            skipSpace()
            let start = position
            guard peek == UInt8(ascii: "\""), skipString() else { return nil }
            name = bytes(from: start)
            guard skip(":") else { return nil }
        }
        let isNameEscaped = hasSeenBackslash
        skipSpace()
        let start = position
        guard skipValue() else { return nil }
        let item = Item(name: name, isNameEscaped: isNameEscaped, value: bytes(from: start))
        if skip(",") { return item }
        hasEnded = true
        return skip(closer) && skipToEnd() ? item : nil
    }

    /// Returns false if more than white space follows, as in the log line `[1] started`.
    private mutating func skipToEnd() -> Bool {
        skipSpace()
        return position == text.count
    }

    @inline(__always)
    private mutating func skipValue() -> Bool {
        switch peek {
        case UInt8(ascii: "\""): return skipString()
        case UInt8(ascii: "{"), UInt8(ascii: "["): return skipContainer()
        default:
            let start = position
            while peek.isInJSONWord { position &+= 1 }
            return position > start
        }
    }

    /// Skips a string from its opening quote on. Returns false if it does not end.
    @inline(__always)
    private mutating func skipString() -> Bool {
        position &+= 1
        while true {
            skipOrdinaryCharacters()
            guard position < text.count else { return false }
            position &+= 1
            if text[position &- 1] == UInt8(ascii: "\"") { return true }
            hasSeenBackslash = true
            position = min(position &+ 1, text.count)
        }
    }

    /// Advances to the next quote or backslash, eight bytes at a time.
    @inline(__always)
    private mutating func skipOrdinaryCharacters() {
        while position &+ 8 <= text.count {
            let word = UInt64(littleEndian: text.loadUnaligned(fromByteOffset: position, as: UInt64.self))
            let quotes = zeroBytes(of: word ^ eight(UInt8(ascii: "\"")))
            let backslashes = zeroBytes(of: word ^ eight(UInt8(ascii: "\\")))
            guard quotes | backslashes == 0 else {
                position &+= (quotes | backslashes).trailingZeroBitCount / 8
                return
            }
            position &+= 8
        }
        while position < text.count, peek != UInt8(ascii: "\""), peek != UInt8(ascii: "\\") { position &+= 1 }
    }

    /// Skips an object or an array by counting its brackets. Returns false if it does not end.
    private mutating func skipContainer() -> Bool {
        var depth = 0
        while position < text.count {
            switch peek {
            case UInt8(ascii: "\""):
                guard skipString() else { return false }
                continue
            case UInt8(ascii: "{"), UInt8(ascii: "["): depth &+= 1
            case UInt8(ascii: "}"), UInt8(ascii: "]"): depth &-= 1
            default: break
            }
            position &+= 1
            if depth == 0 { return true }
        }
        return false
    }

    /// The next byte. At the end it is 0, which JSON allows nowhere.
    private var peek: UInt8 { position < text.count ? text[position] : 0 }

    private func bytes(from start: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: text[start..<position])
    }

    /// Skips white space, and then the character if it comes next.
    @inline(__always)
    private mutating func skip(_ character: Unicode.Scalar) -> Bool {
        skipSpace()
        guard peek == UInt8(ascii: character) else { return false }
        position &+= 1
        return true
    }

    @inline(__always)
    private mutating func skipSpace() {
        while peek.isJSONSpace { position &+= 1 }
    }
}

extension UnsafeRawBufferPointer {
    /// Why the first and the last character show that this text is not a JSON object or array; nil if they do not.
    package var errorInJSONBrackets: EvaluationError? {
        guard let scanner = JSONScanner(self) else { return .notJSON }
        let end = last { !$0.isJSONSpace }
        return end == UInt8(ascii: scanner.closer) ? nil : .malformedJSON
    }
}

extension UInt8 {
    fileprivate var isJSONSpace: Bool { self <= 32 && (self == 32 || self == 10 || self == 13 || self == 9) }

    /// Whether the byte can be a part of a number, `true`, `false` or `null`.
    fileprivate var isInJSONWord: Bool {
        self > 32 && self != UInt8(ascii: ",") && self != UInt8(ascii: "}") && self != UInt8(ascii: "]")
    }
}
