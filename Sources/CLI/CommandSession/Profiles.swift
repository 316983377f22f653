import Glibc
import MartletArgumentParsing
import MartletPlainText
import MartletTextFormats

/// The file `profiles.toml`: clusters by name, and which of them commands use. It holds no secrets.
///
/// Of TOML it may use tables, strings in quotes, and comments. Changes leave the other lines as they are.
package struct Profiles {
    package struct Profile {
        package let name: String
        package var bootstrap: String?
        /// The path of a file with Kafka's client settings.
        package var commandConfig: String?
        /// The indices of its heading and its settings among the file's lines.
        fileprivate var lineIndices: [Int] = []

        package init(name: String, bootstrap: String? = nil, commandConfig: String? = nil) {
            self.name = name
            self.bootstrap = bootstrap
            self.commandConfig = commandConfig
        }
    }

    package static func isValid(name: String) -> Bool {
        !name.isEmpty && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0)) }
    }

    package private(set) var all: [Profile] = []
    package private(set) var current: String?
    private let file: String
    private var lines: [Substring] = []
    private var lineOfCurrent: Int?

    private static var base: String {
        (getenv("XDG_CONFIG_HOME").map { String(cString: $0) }).flatMap { $0.isEmpty ? nil : $0 }
            ?? (getenv("HOME").map { String(cString: $0) } ?? "") + "/.config"
    }

    package static var path: String { base + "/martlet/profiles.toml" }

    /// Reads the file, if there is one.
    package init(path: String = Profiles.path) throws {
        file = path
        guard access(path, F_OK) == 0 else { return }
        lines = try readText(path).split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        if lines.last == "" { lines.removeLast() }
        for index in lines.indices where !parse(line: index) {
            throw ValidationError(
                "\(path), line \(index + 1): expected current = \"NAME\", or [NAME] followed by "
                    + "bootstrap = \"HOST:PORT\" and command-config = \"FILE\"")
        }
    }

    private mutating func parse(line index: Int) -> Bool {
        let line = Self.withoutComment(lines[index])
        let parts = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let key = parts[0].filter { !$0.isWhitespace }
        if line.allSatisfy(\.isWhitespace) { return true }
        if key.hasPrefix("["), key.hasSuffix("]") {
            var profile = Profile(name: String(key.dropFirst().dropLast()))
            profile.lineIndices = [index]
            all.append(profile)
            return true
        }
        guard parts.count == 2, let value = Self.string(String(parts[1]).trimmed) else { return false }
        switch (key, all.indices.last) {
        case ("current", nil):
            current = value
            lineOfCurrent = index
        case ("bootstrap", let last?): all[last].bootstrap = value
        case ("command-config", let last?): all[last].commandConfig = value
        default: return false
        }
        if let last = all.indices.last { all[last].lineIndices.append(index) }
        return true
    }

    private static func withoutComment(_ line: Substring) -> Substring {
        let code = /(?:[^#"']|"(?:[^"\\]|\\.)*"|'[^']*')*(?=#)/
        return line.prefixMatch(of: code)?.output ?? line
    }

    /// In single quotes, a backslash is an ordinary character.
    private static func string(_ text: String) -> String? {
        if let literal = text.wholeMatch(of: /'([^']*)'/) { return String(literal.1) }
        return (try? JSON(Array(text.utf8)))?.stringValue
    }

    func named(_ name: String) throws -> Profile {
        guard let profile = all.first(where: { $0.name == name }) else {
            throw ValidationError("there is no profile '\(name)'; 'martlet profile list' shows the existing ones")
        }
        return profile
    }

    /// Writes the file with another current profile, or with none.
    package func save(using name: String?) throws {
        let line = try name.map { Profiles.line("current", try named($0).name) } ?? []
        var lines = lines
        lines.replaceSubrange(lineOfCurrent.map { $0..<$0 + 1 } ?? 0..<0, with: line)
        try write(lines)
    }

    package func save(adding profile: Profile) throws {
        guard !all.contains(where: { $0.name == profile.name }) else {
            throw ValidationError("the profile '\(profile.name)' exists already; change it in \(file)")
        }
        try save(replacing: profile)
    }

    /// Writes the file with this profile in place of any that has its name.
    package func save(replacing profile: Profile) throws {
        let kept = all.first { $0.name == profile.name }.map(lines(without:)) ?? lines
        let heading: [Substring] = ["", "[\(profile.name)]"]
        let settings =
            Profiles.line("bootstrap", profile.bootstrap) + Profiles.line("command-config", profile.commandConfig)
        try write(kept + heading + settings)
    }

    /// - Throws: a `ValidationError` for the current profile. Without it, commands would silently use another cluster.
    package func save(deleting name: String) throws {
        let deleted = try named(name)
        guard name != current else {
            throw ValidationError(
                "'\(name)' is the current profile; first run 'martlet profile use' with another or --none")
        }
        try write(lines(without: deleted))
    }

    private func lines(without profile: Profile) -> [Substring] {
        lines.indices.filter { !profile.lineIndices.contains($0) }.map { lines[$0] }
    }

    private static func line(_ key: String, _ value: String?) -> [Substring] {
        value.map { ["\(key) = \(JSON.string($0))"] } ?? []
    }

    private func write(_ lines: [Substring]) throws {
        for directory in [Self.base, Self.base + "/martlet"] { mkdir(directory, 0o700) }
        try writeText(lines.joined(separator: "\n") + "\n", to: file)
    }
}
