/// Why a text is not a filter expression, and where.
package struct FilterError: Error, Equatable, CustomStringConvertible {
    package let message: String
    /// The place in the text, in Unicode code points from 0. It is empty at the text's end, and for the text as a whole.
    package let position: Range<Int>

    init(_ message: String, at position: Range<Int>) {
        self.message = message
        self.position = position
    }

    package var description: String { "\(message) (at character \(position.lowerBound + 1))" }

    /// Returns two lines for a terminal: the text near the error, and `^` below the error's place.
    package func excerpt(of text: String) -> String {
        let context = 40
        let start = max(position.lowerBound - context, 0)
        let shown = text.unicodeScalars.dropFirst(start).prefix(2 * context)
        let line = String.UnicodeScalarView(shown.map { $0.properties.generalCategory == .control ? " " : $0 })
        let indentation = String(repeating: " ", count: position.lowerBound - start)
        let marks = String(repeating: "^", count: min(max(position.count, 1), context))
        return "    \(String(line))\n    \(indentation)\(marks)"
    }
}
