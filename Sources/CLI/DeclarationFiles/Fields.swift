import MartletArgumentParsing
import MartletDeclarations
import MartletYAML

/// A mapping of which each key is known.
///
/// Only a list or a mapping may be null. An empty `host:` or `permission:`, as a template with an unset variable leaves it,
/// would otherwise get the default, which grants the most.
struct Fields {
    /// The limit for a name, so that no broker refuses it halfway through a run.
    private static let maximumNameBytes = 1_024

    let line: Int
    /// For errors, as in "a topic".
    private let subject: String
    private var values: [String: YAMLNode] = [:]

    init(_ node: YAMLNode, of subject: String, keys: [String]) throws(YAMLError) {
        guard case .mapping(let entries) = node.content else {
            throw YAMLError(line: node.line, "\(subject) must be a mapping with keys such as \(keys[0])")
        }
        line = node.line
        self.subject = subject
        for entry in entries {
            guard keys.contains(entry.key) else { throw Fields.unknownKey(entry, of: subject, keys: keys) }
            values[entry.key] = entry.value
        }
    }

    private static func unknownKey(_ entry: YAMLNode.Entry, of subject: String, keys: [String]) -> YAMLError {
        // Without a space after its colon, `password:secret` is a key, so this one is not quoted.
        if entry.key.lowercased().hasPrefix("password") {
            let reason = "a password must not stand in the file: a user has the key passwordFile or passwordEnv"
            return YAMLError(line: entry.line, reason)
        }
        let suggestion = entry.key.utf8.count <= maximumNameBytes ? nearest(to: entry.key, among: keys) : nil
        let advice = suggestion.map { "Did you mean \($0)?" } ?? "Its keys are \(keys.joined(separator: ", "))."
        return YAMLError(line: entry.line, "\(subject) has no key \(entry.key.prefix(80)). \(advice)")
    }

    /// An error at the value of a key.
    func error(at key: String, _ reason: String) -> YAMLError {
        YAMLError(line: values[key]?.line ?? line, reason)
    }

    /// A text that is not empty.
    func name(_ key: String) throws(YAMLError) -> String? {
        guard let node = values[key] else { return nil }
        return try name(in: node, key: key)
    }

    func requiredName(_ key: String) throws(YAMLError) -> String {
        guard let name = try name(key) else { throw YAMLError(line: line, "\(subject) needs the key \(key)") }
        return name
    }

    /// A list of names, or a single one.
    func names(_ key: String) throws(YAMLError) -> [String] {
        guard let node = values[key] else { return [] }
        guard case .sequence(let elements) = node.content else { return [try name(in: node, key: key)] }
        return try elements.map { (element) throws(YAMLError) in try name(in: element, key: key) }
    }

    func positiveInteger<Integer: FixedWidthInteger>(_ key: String) throws(YAMLError) -> Integer? {
        guard let node = values[key] else { return nil }
        guard case .scalar(let text) = node.content, let number = Integer(text), number > 0 else {
            throw error(at: key, "\(key) must be a whole number from 1 to \(Integer.max)")
        }
        return number
    }

    func flag(_ key: String) throws(YAMLError) -> Bool {
        try choice(key, among: ["true": true, "false": false]) ?? false
    }

    func choice<Value>(_ key: String, among choices: KeyValuePairs<String, Value>) throws(YAMLError) -> Value? {
        guard let node = values[key] else { return nil }
        guard let chosen = choices.first(where: { node.content == .scalar($0.key) }) else {
            throw error(at: key, "\(key) must be \(choices.map(\.key).joined(separator: " or "))")
        }
        return chosen.value
    }

    func presence() throws(YAMLError) -> Presence {
        try choice("state", among: ["present": Presence.present, "absent": .absent]) ?? .present
    }

    func list(_ key: String) throws(YAMLError) -> [YAMLNode] {
        guard let node = values[key], node.content != .null else { return [] }
        guard case .sequence(let elements) = node.content else { throw error(at: key, "\(key) must be a list") }
        return elements
    }

    /// A mapping with keys of any name.
    func mapping(_ key: String) throws(YAMLError) -> [YAMLNode.Entry] {
        guard let node = values[key], node.content != .null else { return [] }
        guard case .mapping(let entries) = node.content else { throw error(at: key, "\(key) must be a mapping") }
        return entries
    }

    /// A mapping with known keys.
    func fields(_ key: String, of subject: String, keys: [String]) throws(YAMLError) -> Fields? {
        guard let node = values[key], node.content != .null else { return nil }
        return try Fields(node, of: subject, keys: keys)
    }

    /// The text of a node, which is not empty. `key` is for the error.
    func name(in node: YAMLNode, key: String) throws(YAMLError) -> String {
        guard case .scalar(let text) = node.content, (1...Fields.maximumNameBytes).contains(text.utf8.count) else {
            throw YAMLError(line: node.line, "\(key) must be a text of 1 to \(Fields.maximumNameBytes) bytes")
        }
        return text
    }
}
