package import MartletTextFormats

extension JSONError {
    /// Describes the error with its line and its column in bytes, if the text has several lines.
    package func description(in text: String) -> String {
        let newline = UInt8(ascii: "\n")
        guard text.utf8.contains(newline) else { return description }
        let before = text.utf8.prefix(max(column - 1, 0))
        let line = before.count { $0 == newline } + 1
        let columnInLine = before.reversed().prefix { $0 != newline }.count + 1
        return "\(message) at line \(line), column \(columnInLine)"
    }
}
