import MartletTextFormats

/// The syntax of a shell or of another file format in a value. Java's properties and Docker's files of variables take it for
/// a part of the value.
enum StraySyntax {
    case quotes
    case comment
    /// `~` or `$HOME`.
    case shellExpansion
    /// As in `C:\temp`, whose backslashes a properties file drops or turns into control characters.
    case windowsPath

    private static let quotationMarks: Set<Character> = ["\"", "'", "“", "”", "‘", "’"]

    /// Finds quotes around a value, or a comment behind it.
    init?(inValue text: String) {
        let value = text.trimmed
        let words = value.split(whereSeparator: \.isWhitespace)
        if words.dropFirst().contains(where: { $0.hasPrefix("#") || $0.hasPrefix(";") || $0 == "//" }) {
            self = .comment
        } else if [value.first, value.last].contains(where: { $0.map(Self.quotationMarks.contains) ?? false }) {
            self = .quotes
        } else {
            return nil
        }
    }

    /// Also finds what is unusual only in a path or a URL.
    init?(inLocation text: String) {
        if let syntax = StraySyntax(inValue: text) {
            self = syntax
        } else if text.split(separator: "/").contains(where: { $0 == "~" || $0.hasPrefix("$") }) {
            self = .shellExpansion
        } else if text.dropFirst().first == ":" || text.utf8.contains(where: { $0 < UInt8(ascii: " ") }) {
            self = .windowsPath
        } else {
            return nil
        }
    }

    /// What is wrong, and what to do.
    var explanation: String {
        switch self {
        case .quotes: "the quotes are a part of the value: remove them"
        case .comment: "the comment is a part of the value: give it a line of its own"
        case .shellExpansion: "nothing replaces ~ or a $VARIABLE here: write the whole path"
        case .windowsPath: "it has a drive of Windows, or a control character such as \\t: write / between folders"
        }
    }
}
