/// A setting that restricts access, encrypts data or forbids something, and that Martlet does not support yet. If the
/// broker ignored it, it would be less safe than its configuration says.
struct Safeguard: Sendable {
    enum Treatment: Sendable {
        /// The broker does not start.
        case refused
        /// The broker starts and logs a warning. The setting only adds details to another one that is refused.
        case warned
    }

    /// A key, or the prefix of several keys if it ends with a dot.
    let name: String
    /// The value that requires no protection; nil for the key's default. An empty value never requires any.
    let harmless: String?
    let treatment: Treatment
    /// What the broker does without the setting.
    let consequence: String

    private func covers(_ key: String) -> Bool { name.hasSuffix(".") ? key.hasPrefix(name) : key == name }

    private func isAskedFor(by value: ConfigurationValue, of key: ConfigurationKey) -> Bool {
        if value == .text("") || value == .list([]) { return false }
        return value != (harmless.flatMap { try? key.parse($0) } ?? key.defaultValue)
    }

    /// The safeguard that covers a key; nil if the key may be ignored.
    static func of(_ key: String) -> Safeguard? { BrokerKeys.safeguards.first { $0.covers(key) } }

    /// The safeguard that a value requires; nil if it requires none.
    ///
    /// - Parameter name: a key, with or without the prefix of a listener.
    static func required(by value: ConfigurationValue, of name: String) -> Safeguard? {
        guard let key = BrokerKeys.definition(name), let safeguard = of(key.name) else { return nil }
        return safeguard.isAskedFor(by: value, of: key) ? safeguard : nil
    }

    var refusal: String { "is not served yet: \(consequence). Remove the setting to start the broker without it" }
}

extension BrokerSettings {
    /// Returns the problems and warnings for safeguards that these settings require.
    ///
    /// - Parameter listeners: the listeners that are opened. Settings for other listeners have no effect.
    func checkSafeguards(
        _ listeners: [Listener]
    ) -> (problems: [ConfigurationProblem], warnings: [ConfigurationProblem]) {
        var problems: [ConfigurationProblem] = []
        var warnings: [ConfigurationProblem] = []
        let withoutAuthorizer = "without authorizer.class.name=\(BrokerKeys.standardAuthorizer)"
        for (name, harmless) in [
            (BrokerSetting.allowEveryoneIfNoAclFound.name, "true"), (BrokerKeys.authorizerMode, ""),
        ] {
            guard !hasAuthorizer, let setting = written[name], setting.text.lowercased() != harmless else { continue }
            let message = "protects nothing \(withoutAuthorizer)"
            problems.append(ConfigurationProblem(key: name, origin: setting.origin, message: message, kind: .unserved))
        }
        // This setting only grants permissions, so it does not ask for a protection that the broker would lack.
        if !hasAuthorizer, !self[.superUsers].isEmpty {
            let message = "has no effect \(withoutAuthorizer): every client may do everything"
            warnings.append(problem(with: .superUsers, message: message))
        }
        warnings += unmatchableNames(in: self)
        if self[.securityAcceptOpen] {
            let message = "lets data that was secured be served without logins or ACLs: remove it after this start"
            warnings.append(problem(with: .securityAcceptOpen, message: message))
        }
        for (name, setting) in written.sorted(by: { $0.key < $1.key }) {
            guard let safeguard = Safeguard.required(by: setting.value, of: name) else { continue }
            let listener = BrokerKeys.listener(of: name)
            guard listener == nil || listeners.contains(where: { $0.name == listener }) else { continue }
            switch safeguard.treatment {
            case .refused:
                problems.append(
                    ConfigurationProblem(
                        key: name, origin: setting.origin, message: safeguard.refusal, kind: .unserved))
            case .warned where listener == nil:
                warnings.append(
                    ConfigurationProblem(
                        key: name, origin: setting.origin, message: "is not used: \(safeguard.consequence)",
                        kind: .unused))
            case .warned: break  // The settings of single listeners are warned of when they are read.
            }
        }
        return (problems, warnings)
    }
}
