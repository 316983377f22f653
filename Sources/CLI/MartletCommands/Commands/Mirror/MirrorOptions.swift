import MartletArgumentParsing
import MartletKafkaConnections
import MartletMetadata
import MartletMirrorTools
import MartletMirroring

extension MirrorSettings.Rules: ExpressibleByArgument {}

/// The options that say what a mirror fetches.
struct MirrorOptions: ParsableArguments {
    @Option(valueName: "PATTERN", help: "Topics that are not mirrored; can be repeated.")
    var exclude: [String] = []
    @Option(valueName: "TEXT", help: "Put this in front of each mirrored topic's name, for example 'paris.'.")
    var prefix: String?
    @Option(
        name: .customLong("group"), valueName: "PATTERN",
        help: "Mirror the offsets of these groups, not of all; can be repeated.")
    var groups: [String] = []
    @Flag(help: "Mirror no offsets of groups.")
    var noGroups = false
    @Option(
        valueName: "WHICH",
        help:
            "covering, the default: ACLs of what is mirrored, narrowed to it; all: every ACL and quota as it is; none.")
    var acls: MirrorSettings.Rules?
    @Flag(help: "Mirror no schemas.")
    var noSchemas = false
    @Option(
        valueName: "NAME",
        help:
            "The context for the schemas; the default is . (as they are) in an empty registry, else the mirror's name.")
    var schemaContext: String?
    @Option(valueName: "RATE", help: "Mirror at most so many bytes a second, such as 50M.")
    var throttle: ByteRateArgument?
    @Option(
        name: .customLong("set"), valueName: "KEY=VALUE",
        help: "A topic setting that the mirrored topics have instead of the source's.")
    var overrides: [SettingArgument] = []
    @Flag(help: "Delete records when the source deletes them, and not only by this cluster's retention.")
    var followDeletions = false

    /// The settings of a mirror that the given options stand for.
    var mirrorSettings: [String: String?] {
        let given: [MirrorSettings.Key: String?] = [
            .excludedTopics: exclude.isEmpty ? nil : exclude.joined(separator: ","), .prefix: prefix,
            .groups: noGroups ? "" : groups.isEmpty ? nil : groups.joined(separator: ","), .rules: acls?.rawValue,
            .bytesPerSecond: throttle?.argumentText, .followsDeletions: followDeletions ? "true" : nil,
            .schemas: noSchemas ? "none" : nil, .schemaContext: schemaContext.map { $0.hasPrefix(".") ? $0 : "." + $0 },
        ]
        var texts: [String: String?] = [:]
        for case (let key, let text?) in given { texts[key.rawValue] = text }
        for setting in overrides { texts[MirrorSettings.topicPrefix + setting.key] = setting.value }
        return texts
    }
}

extension NewMirror {
    /// A mirror as a command line describes it.
    ///

    /// - Parameters:
    ///   - name: nil names the mirror after the source's first host.
    ///   - defaults: settings that the options may override.
    init(
        _ name: String?, topics: [String], _ source: SourceOptions, _ options: MirrorOptions,
        defaults: [MirrorSettings.Key: String] = [:]
    ) throws {
        guard let host = source.addresses?.first?.host else {
            throw ValidationError("--from must name a broker of the source")
        }
        let name = name ?? String(host.map { $0 == ":" ? "-" : $0 }.prefix(64))
        var texts = Dictionary(uniqueKeysWithValues: defaults.map { ($0.rawValue, $1) })
        for case (let key, let text?) in try source.mirrorSettings().merging(
            options.mirrorSettings, uniquingKeysWith: { $1 })
        {
            texts[key] = text
        }
        texts[MirrorSettings.Key.topics.rawValue] = topics.joined(separator: ",")
        let settings: MirrorSettings
        do { settings = try MirrorSettings(texts) } catch { throw ValidationError(error.description) }
        self.init(name: name, settings: settings)
    }
}
