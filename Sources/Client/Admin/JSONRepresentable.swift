import TextFormats

/// A result with its one encoding in JSON, which the commands print with `--json`.
package protocol JSONRepresentable {
    var json: JSON { get }
}

extension JSONRepresentable {
    /// The JSON text and a line end.
    package var jsonLine: String { "\(json)\n" }
}

extension Sequence where Element: JSONRepresentable {
    /// One line for each element.
    package var jsonLines: String { map(\.jsonLine).joined() }
}

extension JSON {
    package static func nullable(_ number: (some BinaryInteger)?) -> JSON { number.map { .integer($0) } ?? .null }
    package static func nullable(_ text: String?) -> JSON { text.map { .string($0) } ?? .null }
}
