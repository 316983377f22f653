import MartletSASL
import MartletTextFormats

/// The settings of a broker. The command line takes precedence over the environment, the environment over the file, and
/// the file over the defaults.
public struct BrokerSettings: Sendable {
    /// The value of a key, and where it was set.
    public struct Setting: Sendable {
        public let text: String
        public let value: ConfigurationValue
        public let origin: ConfigurationOrigin
    }

    /// All settings except defaults, by key or by a key with the prefix of a listener.
    public internal(set) var written: [String: Setting] = [:]
    /// The warnings to log at the start.
    public private(set) var warnings: [ConfigurationProblem] = []
    /// The values that the sources give to `RetentionSetting`s, by their names.
    public private(set) var ownRetention: [String: String] = [:]

    /// The default of `listeners` for a broker that other machines are meant to reach.
    package static let listenerOnAllAddresses = "PLAINTEXT://:9092"

    /// Settings that have only the defaults.
    public init() {}

    /// - Throws: all problems that were found.
    public init(_ input: ConfigurationInput) throws(ConfigurationProblems) {
        var reader = SettingsReader(suggest: input.suggest)
        if let file = input.file { reader.read(file) }
        reader.read(input.kafkaVariables)
        reader.read(environment: input.environment)
        reader.read(input.arguments)
        reader.resolvePlaceholders(input)
        reader.read(input.defaults.filter { reader.settings[$0.key] == nil })
        reader.refuseMisspellings()
        reader.warnOfReplacedProtection()
        reader.setAddress(input.listenAddress, of: BrokerSetting.listeners.name, option: "--listen")
        reader.setAddress(input.advertisedAddress, of: BrokerSetting.advertisedListeners.name, option: "--advertise")
        reader.listenEverywhereIfAdvertised()
        guard reader.problems.isEmpty else { throw ConfigurationProblems(problems: reader.problems) }
        written = reader.settings
        let locations = checkLocations { input.providerSystem?.realPath($0) != nil }
        guard locations.problems.isEmpty else { throw ConfigurationProblems(problems: locations.problems) }
        warnings = reader.warnings + locations.warnings + straySyntaxWarnings
        for setting in RetentionSetting.all {
            let text = setting.explicitText(in: self)
            ownRetention[setting.name] = text
        }
    }

    /// The value of a setting, or its default if it is not set.
    public subscript<Value>(setting: BrokerSetting<Value>) -> Value {
        guard let explicit = explicit(setting) else { return setting.defaultValue }
        return Value.converting(explicit.value)
    }

    /// The text and the origin of a setting; nil if it is not set.
    public func explicit<Value>(_ setting: BrokerSetting<Value>) -> Setting? { written[setting.name] }

    /// Whether any source has set the setting, even if to its default.
    public func isSet<Value>(_ setting: BrokerSetting<Value>) -> Bool { explicit(setting) != nil }

    /// The well-formed elements of `listeners`, without those of Kafka's controllers.
    package var wellFormedListeners: [Listener] {
        var reader = ListenerReader(self)
        return reader.parseListeners()
    }

    /// The well-formed elements of `advertised.listeners`, without those of Kafka's controllers.
    package var wellFormedAdvertisedListeners: [Listener] {
        var reader = ListenerReader(self)
        return reader.parseAdvertisedListeners()
    }

    /// Where the value of a key was set.
    public func origin(of name: String) -> ConfigurationOrigin { written[name]?.origin ?? .defaultValue }

    func problem<Value>(with setting: BrokerSetting<Value>, message: String) -> ConfigurationProblem {
        ConfigurationProblem(key: setting.name, origin: origin(of: setting.name), message: message)
    }
}

/// Reads the sources of settings. Each source replaces values of the earlier ones.
private struct SettingsReader {
    private struct Misspelling {
        let key: MisspeltKey
        let text: String
        /// What is reported if it does not matter.
        let warning: ConfigurationProblem
        /// The key or the variable to write.
        let correction: String
    }

    let suggest: @Sendable (String, [String]) -> String?
    var settings: [String: BrokerSettings.Setting] = [:]
    var warnings: [ConfigurationProblem] = []
    var problems: [ConfigurationProblem] = []
    /// Values with placeholders. They are resolved when all sources are read, since any source may name the providers.
    private var unresolved: [String: (text: String, origin: ConfigurationOrigin)] = [:]
    private var providerSettings: [String: (text: String, origin: ConfigurationOrigin)] = [:]
    /// The first value that each key was given.
    private var firstSettings: [String: BrokerSettings.Setting] = [:]
    /// They are judged when all sources are read, since any source may have the right key.
    private var misspellings: [Misspelling] = []

    init(suggest: @escaping @Sendable (String, [String]) -> String?) { self.suggest = suggest }

    mutating func read(_ file: ConfigurationInput.File) {
        let entries: [PropertiesFile.Entry]
        do {
            entries = try PropertiesFile(file.text).entries
        } catch {
            let origin = ConfigurationOrigin.file(path: file.path, line: error.line)
            problems.append(
                ConfigurationProblem(key: "", origin: origin, message: "\\u needs four hexadecimal digits"))
            return
        }
        var lines: [String: Int] = [:]
        for entry in entries {
            let origin = ConfigurationOrigin.file(path: file.path, line: entry.line)
            if let earlier = lines.updateValue(entry.line, forKey: entry.key) {
                warn(entry.key, origin, "replaces the value of line \(earlier)")
            }
            set(entry.key, entry.value, origin, isUnknownKeyAnError: false)
        }
    }

    mutating func read(environment: [String: String]) {
        for (variable, value) in environment.sorted(by: { $0.key < $1.key }) {
            guard variable.hasPrefix("MARTLET_"), !SettingsReader.isKubernetes(variable) else { continue }
            // This one is for the commands that talk to a broker.
            if variable == "MARTLET_BOOTSTRAP" { continue }
            let origin = ConfigurationOrigin.environment(variable: variable)
            guard let key = SettingsReader.key(of: variable) else {
                // It may be the setting that closes a listener.
                if variable.hasPrefix("MARTLET_LISTENER_NAME_") {
                    fail("", origin, "the settings of one listener can only be in the file, or after --set")
                    continue
                }
                readUnknown(variable: variable, value: value)
                continue
            }
            set(key, value, origin, isUnknownKeyAnError: false)
        }
    }

    private mutating func readUnknown(variable: String, value: String) {
        let warning = ConfigurationProblem(
            key: "", origin: .environment(variable: variable), message: "names no known key", kind: .unknownKey,
            suggestion: suggest(variable, SettingsReader.keysByVariable.keys.sorted()))
        warnings.append(warning)
        guard let key = MisspeltKey(variable) ?? MisspeltKey(String(variable.dropFirst("MARTLET_".count))) else {
            return
        }
        let correction = SettingsReader.variable(for: key.meant)
        misspellings.append(Misspelling(key: key, text: value, warning: warning, correction: correction))
    }

    mutating func read(_ arguments: [ConfigurationInput.Argument]) {
        for argument in arguments {
            set(argument.key, argument.value, .argument(option: argument.option), isUnknownKeyAnError: true)
        }
    }

    mutating func read(_ derived: [String: ConfigurationInput.Derived]) {
        for (key, setting) in derived.sorted(by: { $0.key < $1.key }) {
            set(key, setting.value, setting.origin, isUnknownKeyAnError: false)
        }
    }

    private mutating func set(_ name: String, _ text: String, _ origin: ConfigurationOrigin, isUnknownKeyAnError: Bool)
    {
        if let advice = BrokerKeys.removal(of: name) {
            problems.append(
                ConfigurationProblem(key: name, origin: origin, message: "was removed in Kafka 4.0: \(advice)"))
            return
        }
        if name.hasPrefix(ConfigurationProviders.prefix) {
            providerSettings[name] = (text.trimmed, origin)
            return
        }
        if BrokerKeys.key(name) == nil, !BrokerKeys.isServedForOneListener(name) {
            readUnknown(name, text, origin, isUnknownKeyAnError)
        }
        guard let key = BrokerKeys.definition(name) else { return }
        unresolved[name] = nil
        if key.isSensitive, Placeholder.hasShellVariable(text) {
            fail(name, origin, "has ${NAME}, which nothing replaces: write ${env:NAME}, and set config.providers")
        } else if Placeholder.occurs(in: text) {
            unresolved[name] = (text, origin)
            settings[name] = nil
        } else {
            store(text, shownAs: text, name: name, key: key, origin: origin)
        }
    }

    private mutating func store(
        _ text: String, shownAs shown: String, name: String, key: ConfigurationKey, origin: ConfigurationOrigin
    ) {
        do {
            let setting = BrokerSettings.Setting(text: text.trimmed, value: try key.parse(text), origin: origin)
            settings[name] = setting
            if firstSettings[name] == nil { firstSettings[name] = setting }
            if name.hasPrefix("controller.quorum.") {
                warn(name, origin, "is not used: there is no Raft quorum", .unused)
            }
        } catch {
            let value = key.isSensitive ? error.value : shown
            let invalid = InvalidConfigurationValue(key: error.key, value: value, reason: error.reason)
            let cause = SettingsReader.cause(ofInvalid: text, for: key)
            fail(name, origin, invalid.message + (cause.map { "; \($0)" } ?? ""))
        }
    }

    mutating func resolvePlaceholders(_ input: ConfigurationInput) {
        let providers = ConfigurationProviders(
            names: settings[BrokerSetting.configProviders.name]?.value.list ?? [],
            settings: providerSettings.mapValues(\.text),
            environment: input.environment, system: input.providerSystem)
        for (name, setting) in providerSettings.sorted(by: { $0.key < $1.key }) {
            if !providers.uses(name) {
                warn(name, setting.origin, "is no class or parameter of a provider in config.providers", .unused)
            } else if Placeholder.occurs(in: setting.text) {
                fail(name, setting.origin, "describes a provider, and cannot have a placeholder")
            }
        }
        for (name, setting) in unresolved.sorted(by: { $0.key < $1.key }) {
            guard let key = BrokerKeys.definition(name) else { continue }
            do {
                store(
                    try providers.resolve(setting.text), shownAs: setting.text, name: name, key: key,
                    origin: setting.origin)
            } catch {
                fail(name, setting.origin, error.message)
            }
        }
    }

    /// A forgotten variable or option is easily overlooked by somebody who reads the file.
    mutating func warnOfReplacedProtection() {
        for (name, first) in firstSettings.sorted(by: { $0.key < $1.key }) {
            guard let last = settings[name], last.value != first.value else { continue }
            // Two lines of one file have been reported already.
            if case .file = last.origin { continue }
            var reader = listenerReader(with: [name: first])
            let isProtection =
                name == BrokerSetting.listeners.name
                ? reader.parseListeners().contains { $0.securityProtocol != .plaintext }
                : BrokerKeys.protections.contains(BrokerKeys.definition(name)?.name ?? name)
            if isProtection { warn(name, last.origin, "replaces the security setting of \(first.origin)") }
        }
    }

    /// Gives the broker's listener another address. It keeps its name, and with that its protocol and its settings.
    mutating func setAddress(_ address: String?, of key: String, option: String) {
        guard let address else { return }
        var reader = listenerReader()
        let present = reader.parseListeners()
        let origin = ConfigurationOrigin.argument(option: option)
        // A misspelt listener may have been meant to be secured.
        guard reader.problems.isEmpty else {
            problems += reader.problems.filter { !problems.contains($0) }
            return
        }
        let areReplaceable =
            key == BrokerSetting.listeners.name && present.allSatisfy { $0.securityProtocol == .plaintext }
        guard present.count < 2 || areReplaceable else {
            let names = present.map(\.name).joined(separator: ", ")
            fail(key, origin, "is one address, but the listeners are \(names): write --set \(key)=… instead")
            return
        }
        let name = (present.first { $0.name == "PLAINTEXT" } ?? present.first)?.name ?? "PLAINTEXT"
        set(key, "\(name)://\(address)", origin, isUnknownKeyAnError: true)
    }

    /// Whoever advertises an address expects clients that the default listener on localhost would not serve.
    mutating func listenEverywhereIfAdvertised() {
        let advertised = BrokerSetting.advertisedListeners.name
        guard settings[BrokerSetting.listeners.name] == nil, settings[advertised] != nil else { return }
        set(
            BrokerSetting.listeners.name, BrokerSettings.listenerOnAllAddresses, .derivedDefault(advertised),
            isUnknownKeyAnError: true)
    }

    private func listenerReader(with replacements: [String: BrokerSettings.Setting] = [:]) -> ListenerReader {
        var present = BrokerSettings()
        present.written = settings.merging(replacements) { _, new in new }
        return ListenerReader(present)
    }

    private mutating func fail(_ key: String, _ origin: ConfigurationOrigin, _ message: String) {
        problems.append(ConfigurationProblem(key: key, origin: origin, message: message))
    }

    private mutating func readUnknown(_ name: String, _ text: String, _ origin: ConfigurationOrigin, _ isError: Bool) {
        // A space ends a key, so the line `export log.dirs=/data` has the key `export`.
        if name.allSatisfy(\.isLetter), let hidden = try? PropertiesFile(text).entries.first, text.contains("="),
            BrokerKeys.definition(hidden.key) != nil
        {
            return fail(hidden.key, origin, "the word \(name) hides this key: remove it")
        }
        let isOpen = BrokerKeys.openPrefixes.contains(where: name.hasPrefix)
        let hint = SettingsReader.hint(name)
        let problem = ConfigurationProblem(
            key: name, origin: origin, message: isOpen ? "is accepted, without effect" : "is no known key\(hint)",
            kind: isOpen ? .unused : .unknownKey,
            suggestion: hint.isEmpty && !isOpen ? suggest(name, BrokerKeys.all.map(\.name)) : nil)
        if isError, !isOpen { return problems.append(problem) }
        warnings.append(problem)
        if BrokerKeys.definition(name) == nil, hint.isEmpty, let key = MisspeltKey(name) {
            misspellings.append(Misspelling(key: key, text: text, warning: problem, correction: key.meant))
        }
    }

    /// With only a warning, a setting would get another value than the one that an editor shows.
    mutating func refuseMisspellings() {
        for found in misspellings {
            guard found.key.matters(withValue: found.text, present: settings[found.key.meant]?.value) else { continue }
            let cause = found.key.hasRightLetters ? ": look for capitals, quotes and invisible characters" : ""
            problems.append(
                ConfigurationProblem(
                    key: found.warning.key, origin: found.warning.origin, message: "is no known key\(cause)",
                    kind: .unknownKey, suggestion: found.correction))
        }
    }

    private mutating func warn(
        _ key: String, _ origin: ConfigurationOrigin, _ message: String,
        _ kind: ConfigurationProblem.Kind = .unsuitable
    ) {
        warnings.append(ConfigurationProblem(key: key, origin: origin, message: message, kind: kind))
    }

    /// Returns what makes a value invalid, if Kafka's message does not show it.
    private static func cause(ofInvalid text: String, for key: ConfigurationKey) -> String? {
        if let syntax = StraySyntax(inValue: text) { return syntax.explanation }
        let value = text.trimmed
        let hasUnit = value.first?.isNumber == true && value.last?.isLetter == true
        guard hasUnit, [.short, .int, .long].contains(key.type) else { return nil }
        return "only the command line takes units: write the plain number"
    }

    /// Returns a hint if the name is a topic's key, which people often confuse with the broker's key.
    private static func hint(_ name: String) -> String {
        guard let broker = TopicKey(rawValue: name)?.brokerKeys.first else { return "" }
        return "; the broker's key for it is \(broker.name)"
    }

    /// Whether Kubernetes has set the variable. It sets such variables in each container if there is a service named
    /// `martlet`.
    private static func isKubernetes(_ variable: String) -> Bool {
        variable.hasPrefix("MARTLET_SERVICE_") || variable.hasPrefix("MARTLET_PORT")
    }

    private static func key(of variable: String) -> String? {
        guard variable.hasPrefix("MARTLET_CONFIG_PROVIDERS_") else { return keysByVariable[variable] }
        return variable.lowercased().split(separator: "_").dropFirst().joined(separator: ".")
    }

    private static func variable(for key: String) -> String {
        let own = key.hasPrefix("martlet.") ? String(key.dropFirst(8)) : key
        return "MARTLET_" + own.uppercased().map { $0 == "." ? "_" : String($0) }.joined()
    }

    private static let keysByVariable = Dictionary(
        uniqueKeysWithValues: BrokerKeys.all.map { (variable(for: $0.name), $0.name) })
}
