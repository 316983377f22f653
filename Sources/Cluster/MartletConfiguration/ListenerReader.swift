import SASL
import TextFormats

/// Reads a broker's listeners from its settings.
struct ListenerReader {
    let settings: BrokerSettings
    private(set) var problems: [ConfigurationProblem] = []
    var warnings: [ConfigurationProblem] = []

    init(_ settings: BrokerSettings) { self.settings = settings }

    /// Returns the listeners to open, without those of Kafka's controllers.
    mutating func listeners() -> [Listener] {
        let listeners = read("listeners")
        if listeners.isEmpty, problems.isEmpty {
            fail("listeners", "at least one listener of the broker is needed")
        }
        checkPorts(listeners)
        checkUses(listeners)
        return listeners
    }

    /// Returns the advertised addresses, in any order; nil if none are set.
    mutating func advertisedListeners(of listeners: [Listener]) -> [Listener]? {
        guard settings.value(of: "advertised.listeners") != nil else { return nil }
        let advertised = read("advertised.listeners")
        for address in advertised where address.isWildcard && !address.host.isEmpty {
            fail("advertised.listeners", "\(address.name) needs an address that clients can connect to")
        }
        for listener in listeners where !advertised.contains(where: { $0.name == listener.name }) {
            if advertised.isEmpty || listener.name == settings.chosenInterBrokerListener?.name {
                fail("advertised.listeners", "has no address for listener \(listener.name)")
            } else {
                warn("advertised.listeners", "has no address for \(listener.name), whose clients are told of no broker")
            }
        }
        for address in advertised where !listeners.contains(where: { $0.name == address.name }) {
            fail("advertised.listeners", "\(address.name) is not in listeners")
        }
        return advertised
    }

    mutating func read(_ key: String) -> [Listener] {
        let controllers = Set(list("controller.listener.names").map { $0.uppercased() })
        let protocols = self.protocols()
        var listeners: [Listener] = []
        for element in list(key) where !element.isEmpty {
            guard let address = ListenerAddress(element) else {
                fail(key, "\(element) is not of the form NAME://host:port (an IPv6 host in brackets, ports to 65535)")
                continue
            }
            if controllers.contains(address.name) {
                noteUnused(key, "\(address.name) is a controller's and is not opened")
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
        let key = "listener.security.protocol.map"
        var protocols: [String: SecurityProtocol] = [:]
        let elements = settings.value(of: key)?.text.split(separator: ",").map { String($0).trimmed } ?? []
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
                    fail("listeners", "\(other.name) and \(listener.name) have the same port")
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
            let asksForCertificates = key == "ssl.client.auth" && setting.text != "none"
            let controllers = list("controller.listener.names").map { $0.uppercased() } + ["CONTROLLER"]
            if concerned.isEmpty, asksForCertificates, let own, !controllers.contains(own) {
                fail(name, "names no listener: no client has to show a certificate")
            } else if concerned.isEmpty {
                if BrokerKeys.isServedForOneListener(name) { noteUnused(name, "is accepted, without effect") }
            } else if !concerned.contains(where: \.usesTLS) {
                if asksForCertificates { fail(name, "needs a listener with SSL: no client has to show a certificate") }
            } else if asksForCertificates, own == nil, concerned.contains(.saslTLS) {
                noteUnused(name, "is not used by a listener with SASL_SSL: write listener.name.NAME.ssl.client.auth")
            }
        }
    }

    private func list(_ key: String) -> [String] { settings.value(of: key)?.list ?? [] }

    /// Each problem is reported once, although several listeners may share the setting.
    mutating func fail(_ key: String, _ message: String) {
        let problem = ConfigurationProblem(key: key, origin: settings.origin(of: key), message: message)
        if !problems.contains(problem) { problems.append(problem) }
    }

    mutating func warn(_ key: String, _ message: String) {
        let warning = ConfigurationProblem(key: key, origin: settings.origin(of: key), message: message)
        if !warnings.contains(warning) { warnings.append(warning) }
    }

    mutating func noteUnused(_ key: String, _ message: String) {
        warnings.append(
            ConfigurationProblem(key: key, origin: settings.origin(of: key), message: message, kind: .unused))
    }
}
