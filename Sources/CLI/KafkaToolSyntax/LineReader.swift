import MartletRecords

/// Splits a line of the console producer's input into headers, key and value, as Kafka's `LineMessageReader` does (KIP-798,
/// KIP-810). With all parts turned on, a line is `h1:v1,h2:v2<TAB>key<TAB>value`.
package struct LineReader {
    package struct Parts {
        package var headers: [RecordHeader] = []
        package var key: [UInt8]?
        package var value: [UInt8]?
    }

    private typealias Bytes = ArraySlice<UInt8>

    private let parsesKey: Bool
    private let parsesHeaders: Bool
    /// Whether a part whose separator is missing is null. Otherwise that is an error.
    private let ignoresErrors: Bool
    private let keySeparator: [UInt8]
    /// Ends the headers.
    private let headersDelimiter: [UInt8]
    /// Stands between two headers.
    private let headersSeparator: [UInt8]
    private let headersKeySeparator: [UInt8]
    private let nullMarker: [UInt8]?

    /// - Throws: if a property is invalid, or the separators would make lines ambiguous.
    package init(taking properties: inout ToolProperties) throws(ToolError) {
        parsesKey = try properties.takeBool("parse.key") ?? false
        parsesHeaders = try properties.takeBool("parse.headers") ?? false
        ignoresErrors = try properties.takeBool("ignore.error") ?? false
        keySeparator = properties.takeBytes("key.separator") ?? Array("\t".utf8)
        headersDelimiter = properties.takeBytes("headers.delimiter") ?? Array("\t".utf8)
        headersSeparator = properties.takeBytes("headers.separator") ?? Array(",".utf8)
        headersKeySeparator = properties.takeBytes("headers.key.separator") ?? Array(":".utf8)
        nullMarker = properties.takeBytes("null.marker")

        let ofHeaders = [headersDelimiter, headersSeparator, headersKeySeparator]
        guard Set(ofHeaders).count == ofHeaders.count else {
            throw ToolError("headers.delimiter, headers.separator and headers.key.separator may not be equal")
        }
        let separators = ofHeaders + [keySeparator]
        guard !separators.contains(where: \.isEmpty) else { throw ToolError("a separator may not be empty") }
        if let nullMarker, separators.contains(nullMarker) {
            throw ToolError("null.marker and a separator may not be equal")
        }
        // Kafka takes this one separator as a regular expression.
        let metacharacters = Set(#"\^$.|?*+()[]{}"#.utf8)
        guard metacharacters.isDisjoint(with: headersSeparator) else {
            throw ToolError("a regular expression as headers.separator is not supported in Martlet's image")
        }
    }

    /// - Parameter line: without its line feed. A carriage return at its end is dropped.
    /// - Throws: if a separator is missing, or a header's key is the null marker.
    package func parts(of line: [UInt8]) throws(ToolError) -> Parts {
        var rest = line.last == UInt8(ascii: "\r") ? line.dropLast() : line[...]
        var parts = Parts()
        if parsesHeaders {
            let text = try take(from: &rest, upTo: headersDelimiter, named: "headers delimiter")
            if let text = text.flatMap(unlessNull) { parts.headers = try headers(in: text) }
        }
        if parsesKey {
            parts.key = try take(from: &rest, upTo: keySeparator, named: "key separator").flatMap(unlessNull)
        }
        parts.value = unlessNull(rest)
        return parts
    }

    private func headers(in text: [UInt8]) throws(ToolError) -> [RecordHeader] {
        var pairs: [Bytes] = text.split(separator: headersSeparator, omittingEmptySubsequences: false)
        // Java's `split` drops the empty pieces at the end.
        while pairs.count > 1, pairs.last?.isEmpty == true { pairs.removeLast() }
        var headers: [RecordHeader] = []
        for var pair in pairs {
            guard let keyText = try take(from: &pair, upTo: headersKeySeparator, named: "header key separator") else {
                headers.append(RecordHeader(key: Array(pair), value: nil))
                continue
            }
            guard let key = unlessNull(keyText) else {
                throw ToolError("Header keys should not be equal to the null marker")
            }
            headers.append(RecordHeader(key: key, value: unlessNull(pair)))
        }
        return headers
    }

    /// Removes the bytes up to and including a separator, and returns those before it. Nil if it is missing and errors are ignored.
    private func take(from rest: inout Bytes, upTo separator: [UInt8], named name: String) throws(ToolError) -> Bytes? {
        guard let found = rest.firstRange(of: separator) else {
            if ignoresErrors { return nil }
            throw ToolError("No \(name) found")
        }
        let part = rest[..<found.lowerBound]
        rest = rest[found.upperBound...]
        return part
    }

    private func unlessNull(_ bytes: Bytes) -> [UInt8]? { bytes == nullMarker?[...] ? nil : Array(bytes) }
}
