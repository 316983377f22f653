import MartletConfiguration
import MartletSASL

/// A mirror's source, selection and state. The metadata stores these settings as strings.
public struct MirrorSettings: Sendable, Equatable {
    /// The keys, apart from those of Kafka's clients for security (`ClientProperty`), and those with `topicPrefix`.
    public enum Key: String, CaseIterable, Sendable {
        case source = "bootstrap.servers"
        case topics
        case excludedTopics = "topics.exclude"
        case prefix, groups, rules, schemas, state
        case schemasLogin = "schemas.login"
        case schemasAuthorities = "schemas.certificates"
        case schemaContext = "schema.context"
        case bytesPerSecond = "bytes.per.second"
        case followsDeletions = "follows.deletions"
        case isAttended = "attended"
    }

    public enum State: String, Sendable {
        case running, paused
        /// All topics were promoted: nothing is mirrored any more.
        case promoted
    }

    /// Which ACLs and quotas are mirrored.
    public enum Rules: String, Sendable, CaseIterable {
        case none
        /// ACLs, as far as they cover what is mirrored: each becomes one for exactly that topic or group.
        case covering
        /// All ACLs and all quotas, as they are.
        case all
    }

    public enum SchemaSource: Sendable, Equatable {
        case none
        /// The source's `_schemas`, if it has that topic.
        case topic
        case registry(url: String)
    }

    /// The prefix of topic keys whose values override the source's in mirrored topics.
    public static let topicPrefix = "topic."

    public let texts: [String: String]
    /// HOST:PORT, with commas between several.
    public let source: String
    public let topics: TopicSelection
    public let groups: NamePatterns
    public let rules: Rules
    public let schemas: SchemaSource
    /// The context that stands for the source's default one: `.` if the schemas are mirrored unchanged. Unless it is
    /// given, the mirror sets it when it finds the first schema.
    public let schemaContext: String?
    public let state: State
    /// The limit for all brokers together; nil if there is none.
    public let bytesPerSecond: Int64?
    /// Whether records are deleted here when the source deletes them. Otherwise only this cluster's retention does that.
    public let followsDeletions: Bool
    /// Whether the mirror is paused when the command that runs it is gone.
    public let isAttended: Bool

    /// - Throws: `InvalidMirror` if a key or value is invalid, a required setting is missing, or settings conflict.
    public init(_ texts: [String: String]) throws(InvalidMirror) {
        func choice<Value>(_ key: Key, default standard: String, parse: (String) -> Value?) throws(InvalidMirror)
            -> Value
        {
            let text = texts[key.rawValue] ?? standard
            guard let value = parse(text) else { throw InvalidMirror("\(key.rawValue) cannot be '\(text)'") }
            return value
        }
        for (key, value) in texts.sorted(by: { $0.key < $1.key }) { try MirrorSettings.check(key, value) }
        self.texts = texts
        source = try choice(.source, default: "") { $0.isEmpty ? nil : $0 }
        topics = try TopicSelection(
            included: choice(.topics, default: "") { $0 }, excluded: choice(.excludedTopics, default: "") { $0 },
            prefix: choice(.prefix, default: "") { $0 })
        groups = try NamePatterns(choice(.groups, default: "*") { $0 })
        rules = try choice(.rules, default: Rules.covering.rawValue, parse: Rules.init)
        schemas = try choice(.schemas, default: "topic") {
            $0.hasPrefix("http://") || $0.hasPrefix("https://")
                ? .registry(url: $0) : ["none": .none, "topic": .topic][$0]
        }
        if case .registry(let url) = schemas, url.contains(where: "@?#".contains) {
            throw InvalidMirror("a registry's URL is shown, so it has no login and no parameters")
        }
        schemaContext = texts[Key.schemaContext.rawValue]
        if let name = schemaContext,
            !name.hasPrefix(".") || name == ".__GLOBAL" || TopicName.problem(with: "x" + name) != nil
        {
            throw InvalidMirror("'\(name)' cannot be the name of a context")
        }
        state = try choice(.state, default: State.running.rawValue, parse: State.init)
        let limit = try choice(.bytesPerSecond, default: "0") { Int64($0).flatMap { $0 >= 0 ? $0 : nil } }
        bytesPerSecond = limit == 0 ? nil : limit
        followsDeletions = try choice(.followsDeletions, default: "false", parse: Bool.init)
        isAttended = try choice(.isAttended, default: "false", parse: Bool.init)
        if rules == .all, !topics.prefix.isEmpty {
            throw InvalidMirror("ACLs cannot be mirrored as they are if the topics get a prefix")
        }
    }

    private static func check(_ key: String, _ value: String) throws(InvalidMirror) {
        // The other settings are in a mirror's status, so they are limited like the strings of Kafka's protocol.
        let limit = MirrorsImage.isSecret(key) ? 256 << 10 : Int(Int16.max)
        guard value.utf8.count <= limit else { throw InvalidMirror("\(key) is longer than \(limit) bytes") }
        if key.hasPrefix(topicPrefix) {
            guard let known = TopicKey(rawValue: String(key.dropFirst(topicPrefix.count))), known != .mirrorOrigins
            else {
                throw InvalidMirror("topics have no setting \(key.dropFirst(topicPrefix.count))")
            }
            do { _ = try known.definition.parse(value) } catch { throw InvalidMirror(error.message) }
        } else if ClientProperty.isOfSecurity(key) {
            // Otherwise a principal that may create a mirror could send any file of a broker's machine to its own
            // server.
            guard !key.hasSuffix(".location"), !(key.hasSuffix(".url") && !value.hasPrefix("http")) else {
                throw InvalidMirror("\(key) names a file, and brokers read no files for a mirror")
            }
        } else if Key(rawValue: key) == nil {
            throw InvalidMirror("mirrors have no setting \(key)")
        }
    }

    public subscript(key: Key) -> String? { texts[key.rawValue] }

    /// The properties for the connections to the source.
    public var security: [String: String] { texts.filter { ClientProperty.isOfSecurity($0.key) } }

    /// The settings of all mirrored topics that override the source's.
    public var topicOverrides: [String: String] {
        let own = texts.filter { $0.key.hasPrefix(MirrorSettings.topicPrefix) }
        return Dictionary(
            uniqueKeysWithValues: own.map { (String($0.dropFirst(MirrorSettings.topicPrefix.count)), $1) })
    }
}
