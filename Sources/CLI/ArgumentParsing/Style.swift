/// The colours and the width of text. Text with colours is only for `Terminal`; without them it can be written to a file.
public struct Style: Sendable {
    /// Stands before each control character that the program means for its terminal. `Terminal` removes the mark, and escapes
    /// all other control characters. No name or record can imitate it, since each process has another.
    package static let controlMark = "\0" + String(UInt64.random(in: 1 << 63 ... .max), radix: 16)
    /// The escape character, with its mark.
    package static let escape = controlMark + "\u{1B}"

    public let isColored: Bool
    /// The number of columns to which help is wrapped.
    public let width: Int

    public init(isColored: Bool, width: Int = 80) {
        self.isColored = isColored
        self.width = max(40, min(width, 120))
    }

    /// The style for a stream. It has colours only if the stream is a terminal, `NO_COLOR` is unset or empty, and
    /// `TERM` is not `dumb`.
    public init(isTerminal: Bool, environment: [String: String], width: Int = 80) {
        let refused = !(environment["NO_COLOR"] ?? "").isEmpty || environment["TERM"] == "dumb"
        self.init(isColored: isTerminal && !refused, width: width)
    }

    public static let plain = Style(isColored: false)

    public func bold(_ text: String) -> String { set(text, "1") }
    public func dim(_ text: String) -> String { set(text, "2") }
    public func red(_ text: String) -> String { set(text, "31") }
    public func green(_ text: String) -> String { set(text, "32") }
    public func yellow(_ text: String) -> String { set(text, "33") }
    public func cyan(_ text: String) -> String { set(text, "36") }

    private func set(_ text: String, _ code: String) -> String {
        isColored ? "\(Self.escape)[\(code)m\(text)\(Self.escape)[0m" : text
    }
}
