import MartletTextFormats

/// The text of a properties file that people edit too. A change leaves their other lines as they are.
struct SettingsText {
    private(set) var text: String

    init(_ text: String = "") { self.text = text }

    func values() throws -> [String: String] { try PropertiesFile(text).values }

    /// Replaces the line with this key, or adds one at the end. nil removes the line.
    mutating func set(_ key: String, to value: String?) {
        func hasKey(_ line: Substring) -> Bool { (try? PropertiesFile(String(line)))?.entries.first?.key == key }
        var lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        if lines.last == "" { lines.removeLast() }
        let position = lines.firstIndex(where: hasKey) ?? lines.endIndex
        lines.removeAll(where: hasKey)
        if let value { lines.insert("\(key)=\(value.map(Self.escape).joined())", at: position) }
        text = lines.map { "\($0)\n" }.joined()
    }

    mutating func set(_ settings: [(key: String, value: String)]) {
        for (key, value) in settings { set(key, to: value) }
    }

    private static func escape(_ character: Character) -> String {
        if character.isNewline { return "\\n" }
        return character == "\\" ? "\\\\" : String(character)
    }
}
