import MartletSchemaCore
import MartletTextFormats

/// The position of a value's token in an `Instance`.
typealias ValueIndex = Int

/// A JSON document that is validated, as a flat list of tokens.
struct Instance {
    static let root: ValueIndex = 0

    private let text: [UInt8]
    private let tokens: [JSONToken]

    init(_ payload: some Collection<UInt8>) throws(PayloadError) {
        var text = Array(payload)
        do {
            tokens = try JSONTokenizer.tokens(overwriting: &text)
        } catch {
            throw PayloadError(error)
        }
        self.text = text
    }

    var byteCount: Int { text.count }

    func type(of value: ValueIndex) -> Types { Types(tokens[value].kind) }

    /// The bytes of a scalar, the items of an array or the members of an object.
    func count(of value: ValueIndex) -> Int { Int(tokens[value].count) }

    /// The first token that is not a part of `value`.
    func end(of value: ValueIndex) -> ValueIndex { Int(tokens[value].next) }

    /// About the length of a value's text, without white space.
    func textLength(of value: ValueIndex) -> Int { tokens[value..<end(of: value)].reduce(0) { $0 + Int($1.count) } }

    /// Lends the text of a scalar; that of a string has neither quotes nor escapes.
    @inline(__always)
    func withText<Result>(of value: ValueIndex, _ body: (UnsafeBufferPointer<UInt8>) -> Result) -> Result {
        text.withUnsafeBufferPointer { body(UnsafeBufferPointer(rebasing: $0[range(of: value)])) }
    }

    func number(_ value: ValueIndex) -> Number { withText(of: value) { Number($0) } }

    /// The items of an array, or the values of an object's members.
    func children(of value: ValueIndex) -> Children {
        Children(
            tokens: tokens, nameTokens: type(of: value) == .object ? 1 : 0, end: end(of: value), position: value + 1)
    }

    /// The name of the member that has this value.
    func name(of member: ValueIndex) -> ValueIndex { member - 1 }

    /// Appends bytes that are the same for two values exactly if JSON Schema calls the values equal.
    func appendFingerprint(of value: ValueIndex, to bytes: inout [UInt8]) {
        let type = type(of: value)
        bytes.append((type == .integer ? .number : type).rawValue)
        switch type {
        case .integer, .number: bytes += number(value).description.utf8
        case .array: for item in children(of: value) { appendFingerprint(of: item, to: &bytes) }
        case .object:
            let members = children(of: value).sorted {
                text[range(of: name(of: $0))].lexicographicallyPrecedes(text[range(of: name(of: $1))])
            }
            for member in members {
                appendFingerprint(of: name(of: member), to: &bytes)
                appendFingerprint(of: member, to: &bytes)
            }
        default: withText(of: value) { bytes += $0 }
        }
        // UTF-8 never has this byte, so it ends a value unambiguously.
        bytes.append(0xFF)
    }

    /// The place of a value or a member's name, such as `$.visitor.tags[2]`.
    func path(to value: ValueIndex) -> String {
        var path = "$"
        var parent = Instance.root
        while parent < value,
            let (index, child) = children(of: parent).enumerated().first(where: { value < end(of: $1) })
        {
            path += type(of: parent) == .array ? "[\(index)]" : "." + excerpt(text[range(of: name(of: child))])
            parent = child
        }
        return path
    }

    private func range(of value: ValueIndex) -> Range<Int> {
        Int(tokens[value].start)..<Int(tokens[value].start) + count(of: value)
    }

    struct Children: Sequence, IteratorProtocol {
        fileprivate let tokens: [JSONToken]
        fileprivate let nameTokens: Int
        fileprivate let end: ValueIndex
        fileprivate var position: ValueIndex

        mutating func next() -> ValueIndex? {
            guard position < end else { return nil }
            let child = position + nameTokens
            position = Int(tokens[child].next)
            return child
        }
    }
}

extension PayloadError {
    fileprivate init(_ failure: JSONTokenizer.Failure) {
        switch failure {
        case .tooLarge: self.init("the payload is too large")
        case .tooDeep: self.init("the payload is nested more than \(JSONTokenizer.maximumDepth) deep")
        case .notUTF8(let string):
            self.init("the payload is not JSON: expected a string in UTF-8 at column \(string.lowerBound + 1)")
        case .expected(let what, let position):
            self.init("the payload is not JSON: expected \(what.rawValue) at column \(position + 1)")
        }
    }
}
