import MartletConfiguration
import PlainText
import Runtime
import SASL

/// Configures a broker as the container images of Apache Kafka, Bitnami and Confluent do (`martlet server --kafka-env`).
/// docs/CONTAINERS.md has the rules.
package struct KafkaEnvironment {
    private static let mountedFiles = [
        "/mnt/shared/config", "/bitnami/kafka/config", "/opt/bitnami/kafka/config", "/opt/kafka/config", "/etc/kafka",
    ]
    .map { "\($0)/server.properties" }
    private static let zooKeeperAuthorizers = [
        "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer",
    ]
    /// Variables that may stand for any setting, or for one that protects a listener.
    private static let unsupported = [
        "KAFKA_EXTRA_FLAGS", "KAFKA_NODE_ID_COMMAND", "KAFKA_BROKER_ID_COMMAND",
        "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND",
        "KAFKA_MOUNTED_CONF_DIR", "KAFKA_TLS_INTER_BROKER_AUTH",
    ]
    private static let httpPorts: [String: UInt16] = [
        "martlet.http.listeners": 9644, "martlet.registry.listeners": 8081,
    ]

    package private(set) var input: ConfigurationInput
    /// To be logged at the start. They have names of variables, and none of their values.
    package private(set) var warnings: [String] = []
    /// The variables without effect, sorted.
    package var ignored: [String] { variables.unused.sorted() }
    private let variables: KafkaVariables
    /// The text of `/proc/self/mountinfo`.
    private let mounts: String

    /// The variables that would configure Kafka, sorted.
    package static func settingVariables(in environment: [String: String], _ files: any HostFiles) -> [String] {
        let variables = KafkaVariables(environment, files)
        return variables.values.keys.filter {
            $0 == "KAFKA_CLIENT_USERS" || BrokerKeys.definition(variables.key(of: $0)) != nil
        }.sorted()
    }

    /// Adds to the input what the variables and mounted files mean, and the defaults of a container.
    ///
    /// - Throws: the problems of the settings, and the variables that can neither be honoured nor safely ignored.
    package static func apply(to input: ConfigurationInput, _ files: any HostFiles) throws(ConfigurationProblems)
        -> KafkaEnvironment
    {
        var environment = KafkaEnvironment(
            input: input, variables: KafkaVariables(input.environment, files),
            mounts: (try? files.read("/proc/self/mountinfo")) ?? "")
        environment.translate()
        environment.addPlaces(try BrokerSettings(environment.input))
        environment.addSecurity(try BrokerSettings(environment.input))
        guard environment.variables.problems.isEmpty else {
            throw ConfigurationProblems(problems: environment.variables.problems)
        }
        let configuration = try BrokerConfiguration(environment.input)
        environment.addHTTP(configuration)
        environment.warnOfSurprises(configuration)
        return environment
    }

    private mutating func translate() {
        if input.file == nil, let path = Self.mountedFiles.first(where: variables.files.exists) {
            input.file = variables.content(of: path, .container).map { .init(path: path, text: $0.value) }
        }
        // Bitnami reads no settings from variables if there is a file.
        if let file = input.file, file.path == "/bitnami/kafka/config/server.properties" {
            variables.refuseSecuritySettings(missingIn: file)
        } else {
            input.kafkaVariables = variables.takeSettings()
        }
        if let authorizer = input.kafkaVariables["authorizer.class.name"],
            Self.zooKeeperAuthorizers.contains(authorizer.value)
        {
            input.kafkaVariables["authorizer.class.name"] = .init(BrokerKeys.standardAuthorizer, authorizer.origin)
        }
        for variable in Self.unsupported.compactMap({ variables.take($0) }) {
            variables.refuse(
                variable.origin,
                "is not supported, and ignoring it may be unsafe: write its settings as KAFKA_CFG_ variables")
        }
    }

    /// The broker's cluster, addresses and directory.
    private mutating func addPlaces(_ settings: BrokerSettings) {
        let isAlone = settings.written["martlet.metadata.store"]?.text.isEmpty ?? true
        if isAlone {
            KafkaTopology.refuseSeveralBrokers(settings, variables)
            input.defaults["martlet.cluster.id"] = variables.take(
                "CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID")
        }
        input.kafkaVariables = input.kafkaVariables.filter { !$0.key.hasPrefix("controller.quorum.") }
        let advertised = settings.listeners(in: "advertised.listeners")
        if settings.written["listeners"] == nil, input.advertisedAddress == nil, !variables.areBitnamis {
            if !advertised.isEmpty {
                setDefault("listeners", advertised.map { "\($0.name)://:\($0.port)" })
            } else if isAlone {
                setDefault("advertised.listeners", ["PLAINTEXT://localhost:9092"])
            }
        }
        if let dataDirectory { setDefault("log.dir", [dataDirectory]) }
    }

    /// Where the images keep their data by default, if a volume is mounted for it.
    private var dataDirectory: String? {
        ["/bitnami/kafka/data", "/tmp/kraft-combined-logs", "/tmp/kafka-logs"]
            .first { !["/", "/tmp", nil].contains(mountPoint(of: $0)) }
            ?? ["/var/lib/kafka/data"].first(where: variables.files.exists)
    }

    private func mountPoint(of path: String) -> String? { Mount.holding(path, in: mounts)?.point }

    private mutating func addSecurity(_ settings: BrokerSettings) {
        let logins = KafkaLogins(variables, settings)
        let certificates = KafkaCertificates(variables: variables, listeners: settings.listeners(in: "listeners"))
        for defaults in [logins.defaults, certificates.defaults] { input.defaults.merge(defaults) { _, new in new } }
        warnings += logins.warnings
    }

    private mutating func addHTTP(_ configuration: BrokerConfiguration) {
        // The listener between brokers is often private, and says nothing about what clients may do.
        let open = configuration.openListeners().filter { $0.isWildcard && $0.securityProtocol == .plaintext }
        let isOpen =
            !open.isEmpty
            && (open.contains { $0.name != configuration.settings.chosenInterBrokerListener?.name ?? "PLAINTEXT" }
                || configuration.listeners.allSatisfy { $0.securityProtocol == .plaintext })
        let unset = Self.httpPorts.filter { key, port in
            configuration.settings.written[key] == nil && !configuration.listeners.contains { $0.port == port }
        }
        for (key, port) in unset { setDefault(key, ["\(isOpen ? "" : "127.0.0.1"):\(port)"]) }
        setDefault(
            "martlet.console.hosts",
            [ProcessSetup.hostName] + (configuration.advertisedListeners ?? []).map(\.host).filter { !$0.isEmpty })
        if isOpen {
            setDefault("martlet.console.anonymous.remote", ["true"])
            warnings.append(
                "the console and the schema registry need no login by default, and listen on all addresses, as \(open[0].name) does"
            )
        } else if !unset.isEmpty {
            warnings.append(
                "the console, metrics and the schema registry listen only on localhost by default, since Kafka's clients are restricted too: see MARTLET_HTTP_LISTENERS and MARTLET_REGISTRY_LISTENERS"
            )
        }
    }

    private mutating func warnOfSurprises(_ configuration: BrokerConfiguration) {
        if let flush = configuration.settings.written["log.flush.interval.messages"], Int64(flush.text) != 1 {
            warnings.append("\(flush.origin) turns syncing off: a power loss can take acknowledged records")
        }
        if configuration.listeners.allSatisfy({
            $0.host == "localhost" || SocketAddress($0.host, port: 0)?.isLoopback == true
        }) {
            warnings.append(
                "all listeners are on localhost, which a container's published ports do not reach: leave the host out of listeners, and keep it in advertised.listeners"
            )
        }
        if let dataDirectory, configuration.logDirectories.contains(where: { mountPoint(of: $0) == "/" }) {
            warnings.append(
                "log.dirs is not on a volume, and is lost with the container; the default is \(dataDirectory)")
        }
        if configuration.metadataStore == nil, ignored.contains(where: { $0.hasSuffix("ZOOKEEPER_CONNECT") }) {
            warnings.append(
                "ZooKeeper is not used: this broker is alone, and has none of the topics, users and ACLs that are stored there"
            )
        }
    }

    private mutating func setDefault(_ key: String, _ elements: [String]) {
        input.defaults[key] = .init(elements.joined(separator: ","), .container)
    }
}
