import MartletConfiguration
import MartletTextFormats

/// The text of a properties file that people edit too. A change leaves their other lines as they are.
struct SettingsText {
    private(set) var text: String

    init(_ text: String = "") { self.text = text }

    func values() throws -> [String: String] { try PropertiesFile(text).values }

    /// Reads the text as a broker does, and returns its warnings. Only the broker's service has the values of configuration
    /// providers, so settings with those are not checked.
    ///
    /// - Throws: if a broker would not start with these settings.
    @discardableResult
    func checkForBroker(path: String) throws -> [String] {
        guard try values()["config.providers"] == nil else { return [] }
        var input = ConfigurationInput()
        input.file = ConfigurationInput.File(path: path, text: text)
        return try BrokerConfiguration(input).warnings.map(\.description)
    }

    func logDirectories() throws -> [String] {
        try values()["log.dirs", default: ""].split(separator: ",").map { String($0).trimmed }
    }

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
