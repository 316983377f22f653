import MartletSASL
import MartletTextFormats

/// Reads a broker's listeners from its settings.
struct ListenerReader {
    let settings: BrokerSettings
    private(set) var problems: [ConfigurationProblem] = []
    var warnings: [ConfigurationProblem] = []

    init(_ settings: BrokerSettings) { self.settings = settings }

    /// Returns the listeners to open, without those of Kafka's controllers.
    mutating func listeners() -> [Listener] {
        let listeners = parseListeners()
        if listeners.isEmpty, problems.isEmpty {
            fail(BrokerSetting.listeners.name, "at least one listener of the broker is needed")
        }
        checkPorts(listeners)
        checkUses(listeners)
        return listeners
    }

    /// Returns the advertised addresses, in any order; nil if none are set.
    mutating func advertisedListeners(of listeners: [Listener]) -> [Listener]? {
        guard settings[.advertisedListeners] != nil else { return nil }
        let key = BrokerSetting.advertisedListeners.name
        let advertised = parseAdvertisedListeners()
        for address in advertised where address.isWildcard && !address.host.isEmpty {
            fail(key, "\(address.name) needs an address that clients can connect to")
        }
        for listener in listeners where !advertised.contains(where: { $0.name == listener.name }) {
            if advertised.isEmpty || listener.name == settings.chosenInterBrokerListener?.name {
                fail(key, "has no address for listener \(listener.name)")
            } else {
                warn(key, "has no address for \(listener.name), whose clients are told of no broker")
            }
        }
        for address in advertised where !listeners.contains(where: { $0.name == address.name }) {
            fail(key, "\(address.name) is not in listeners")
        }
        return advertised
    }

    mutating func parseListeners() -> [Listener] { parse(settings[.listeners], of: BrokerSetting.listeners.name) }

    mutating func parseAdvertisedListeners() -> [Listener] {
        parse(settings[.advertisedListeners] ?? [], of: BrokerSetting.advertisedListeners.name)
    }

    private mutating func parse(_ elements: [String], of key: String) -> [Listener] {
        let controllers = Set(settings[.controllerListenerNames].map { $0.uppercased() })
        let protocols = self.protocols()
        var listeners: [Listener] = []
        for element in elements where !element.isEmpty {
            guard let address = ListenerAddress(element) else {
                fail(key, "\(element) is not of the form NAME://host:port (an IPv6 host in brackets, ports to 65535)")
                continue
            }
            if controllers.contains(address.name) {
                warnOfUnused(key, "\(address.name) is a controller's and is not opened")
                continue
            }
            guard let security = protocols[address.name] else {
                fail(key, "\(address.name) has no protocol in listener.security.protocol.map")
                continue
            }
            listeners.append(
                Listener(name: address.name, securityProtocol: security, host: address.host, port: address.port))
        }
        checkNames(listeners, key)
        return listeners
    }

    private mutating func protocols() -> [String: SecurityProtocol] {
        let key = BrokerSetting.listenerSecurityProtocolMap.name
        var protocols: [String: SecurityProtocol] = [:]
        let elements = settings[.listenerSecurityProtocolMap].split(separator: ",").map { String($0).trimmed }
        for element in elements where !element.isEmpty {
            let parts = element.split(separator: ":", omittingEmptySubsequences: false).map { String($0).trimmed }
            guard parts.count == 2, let security = SecurityProtocol(rawValue: parts[1].uppercased()) else {
                fail(key, "\(element) is not NAME:PROTOCOL with PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
                continue
            }
            if let earlier = protocols.updateValue(security, forKey: parts[0].uppercased()), earlier != security {
                fail(key, "\(parts[0]) has two protocols: \(earlier.rawValue) and \(security.rawValue)")
            }
        }
        return protocols
    }

    private mutating func checkNames(_ listeners: [Listener], _ key: String) {
        for (index, listener) in listeners.enumerated() {
            guard let other = listeners[..<index].first(where: { $0.name == listener.name }) else { continue }
            fail(key, "\(listener.name) is there twice: \(other.host):\(other.port), \(listener.host):\(listener.port)")
        }
    }

    /// Two listeners may only share a port if one has an IPv4 address and the other an IPv6 address.
    private mutating func checkPorts(_ listeners: [Listener]) {
        for (index, listener) in listeners.enumerated() where listener.port != 0 {
            for other in listeners[..<index] where other.port == listener.port {
                let isPair = listener.host.isIPv6 != other.host.isIPv6
                if listener.host.isEmpty || other.host.isEmpty || !isPair {
                    fail(BrokerSetting.listeners.name, "\(other.name) and \(listener.name) have the same port")
                }
            }
        }
    }

    /// Finds settings for listeners that none of these takes.
    private mutating func checkUses(_ listeners: [Listener]) {
        for (name, setting) in settings.written.sorted(by: { $0.key < $1.key }) {
            guard let key = BrokerKeys.definition(name)?.name else { continue }
            let own = BrokerKeys.listener(of: name)
            let concerned = listeners.filter { own == nil || $0.name == own }.map(\.securityProtocol)
            let asksForCertificates = key == BrokerSetting.sslClientAuth.name && setting.text != "none"
            let controllers = settings[.controllerListenerNames].map { $0.uppercased() } + ["CONTROLLER"]
            if concerned.isEmpty, asksForCertificates, let own, !controllers.contains(own) {
                fail(name, "names no listener: no client has to show a certificate")
            } else if concerned.isEmpty {
                if BrokerKeys.isServedForOneListener(name) { warnOfUnused(name, "is accepted, without effect") }
            } else if !concerned.contains(where: \.usesTLS) {
                if asksForCertificates { fail(name, "needs a listener with SSL: no client has to show a certificate") }
            } else if asksForCertificates, own == nil, concerned.contains(.saslTLS) {
                warnOfUnused(name, "is not used by a listener with SASL_SSL: write listener.name.NAME.ssl.client.auth")
            }
        }
    }

    /// Each problem is reported once, although several listeners may share the setting.
    mutating func fail(_ key: String, _ message: String) {
        let problem = ConfigurationProblem(key: key, origin: settings.origin(of: key), message: message)
        if !problems.contains(problem) { problems.append(problem) }
    }

    mutating func warn(_ key: String, _ message: String) {
        let warning = ConfigurationProblem(key: key, origin: settings.origin(of: key), message: message)
        if !warnings.contains(warning) { warnings.append(warning) }
    }

    mutating func warnOfUnused(_ key: String, _ message: String) {
        warnings.append(
            ConfigurationProblem(key: key, origin: settings.origin(of: key), message: message, kind: .unused))
    }
}
