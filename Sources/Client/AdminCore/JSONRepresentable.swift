import MartletKafkaMessages
import MartletTextFormats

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

    package static func strings(_ texts: some Sequence<String>) -> JSON { .array(texts.map(JSON.string)) }

    /// A number with one decimal.
    package static func rate(_ value: Double?) -> JSON {
        guard let tenths = value.map({ ($0 * 10).rounded() }), tenths.isFinite else { return .null }
        return .number("\(tenths / 10)")
    }

    static func rates(_ rates: Rates?) -> JSON {
        JSON(members: [
            "recordsInPerSecond": rate(rates?.recordsIn), "bytesInPerSecond": rate(rates?.bytesIn),
            "bytesOutPerSecond": rate(rates?.bytesOut),
        ])
    }

    /// An object with the members of this one, then those of `other`.
    package func merging(_ other: JSON) -> JSON { .object((members ?? []) + (other.members ?? [])) }
}
