import ArgumentParsing

extension Terminal {
    /// Empties the line in which the cursor stands.
    static let lineEraser = "\r\u{1B}[K"
}
