import MartletFilterLanguage
import MartletTextFormats

/// A JSON text whose strings are unescaped.
struct TokenizedJSON {
    let tokens: [JSONToken]
    private let bytes: UnsafeRawBufferPointer

    /// False if the text is not JSON.
    static func test(_ text: UnsafeRawBufferPointer, _ condition: (TokenizedJSON) -> Bool) -> Bool {
        var copy = Array(text)
        guard let tokens = try? JSONTokenizer.tokens(overwriting: &copy) else { return false }
        return copy.withUnsafeBytes { condition(TokenizedJSON(tokens: tokens, bytes: $0)) }
    }

    /// The text of a scalar.
    func text(at index: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: bytes[Int(tokens[index].start)...].prefix(Int(tokens[index].count)))
    }
}

extension Needle {
    /// Also finds what JSON has escaped, such as `é` in `"caf\u00e9"`.
    func occurs(inTextOrJSON text: UnsafeRawBufferPointer?) -> Bool {
        if occurs(in: text) { return true }
        guard let unescaped = text?.withoutJSONEscapes else { return false }
        return unescaped.withUnsafeBytes { occurs(in: $0) }
    }
}
