import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaToolSyntax
import MartletPlainText
import MartletSASL
import MartletServerEnvironment
import MartletTextFormats

/// The cluster that a tool works with, and how it logs in there.
struct ToolConnection {
    /// The options of the tools for administration.
    static let adminOptions = [
        ToolOption("bootstrap-server", .value, help: "The brokers to connect to: HOST:PORT,HOST:PORT."),
        ToolOption("command-config", .value, help: "A file with the client's properties."),
        ToolOption(
            "zookeeper", .unsupported, aliases: ["authorizer-properties", "authorizer", "bootstrap-controller"],
            help: "Use --bootstrap-server, when the broker has started."),
    ]

    private static let defaultTimeoutMs: Int32 = 60_000
    /// The exit status of a Java program that a signal has ended is this plus the signal's number.
    private static let signalStatusBase: Int32 = 128

    private let options: ClusterOptions

    /// Takes the properties of the connection.
    ///
    /// - Parameter timeoutMs: how long a call may take. It replaces `default.api.timeout.ms`.
    init(servers: String, taking properties: inout ToolProperties, clientID: String, timeoutMs: Int32? = nil) throws {
        var values = ["client.id": properties.take("client.id") ?? clientID]
        for key in properties.remaining.keys where ClientProperty.isOfSecurity(key) {
            values[key] = properties.take(key)
        }
        if values["security.protocol"]?.uppercased().hasPrefix("SASL") == true, values["sasl.jaas.config"] == nil {
            values["sasl.jaas.config"] = try Self.loginOfJAASFile()
        }
        if let path = JavaOptions.path(of: .kerberos, in: Self.javaOptions) { useKerberosConfiguration(at: path) }
        let settings = try ClientSettings(values: values)
        // The option replaces this property.
        _ = properties.take("bootstrap.servers")
        let addresses = servers.split(separator: ",").map { Self.address(from: String($0).trimmed) }
        let bootstrap = try BootstrapServers(
            addresses.joined(separator: ","), from: "the list of brokers", settings: settings)
        let configuredMs = try properties.takeInteger("default.api.timeout.ms", as: Int32.self, minimum: 0)
        let milliseconds = Int(timeoutMs ?? configuredMs ?? Self.defaultTimeoutMs)
        options = ClusterOptions(
            bootstrap: bootstrap, settings: settings, timeoutSeconds: max(1, (milliseconds + 999) / 1_000))
    }

    /// Reads `adminOptions`.
    init(admin arguments: ToolArguments, timeoutMs: Int32? = nil) throws {
        var properties = try ToolProperties(clientFile: arguments.value("command-config"))
        try self.init(
            servers: arguments.required("bootstrap-server"), taking: &properties, clientID: "adminclient-1",
            timeoutMs: timeoutMs)
        properties.warnOfRemaining()
    }

    /// Runs `body` in a new session.
    ///
    /// - Throws: the exit status, unless it is success.
    func run(createsTopics: Bool = false, _ body: (ClusterSession) throws -> Void) throws {
        var started: ClusterSession?
        do {
            try ClusterSession.run(options, createsTopics: createsTopics) { session in
                started = session
                try body(session)
            }
        } catch let status as ExitCode where status == .interrupted {
            throw started?.lastSignal.map { ExitCode(Self.signalStatusBase + $0) } ?? status
        }
    }

    /// Translates the forms of an address that only Java's client takes.
    ///
    /// It ignores the name in `INTERNAL://kafka:9092`. That of a security protocol stays here, so that it is checked. An empty
    /// host means this machine. The last colon begins the port, even after an IPv6 address without brackets.
    private static func address(from text: String) -> String {
        var scheme = ""
        var rest = text[...]
        if let end = text.firstRange(of: "://") {
            let name = text[..<end.lowerBound].uppercased()
            if SecurityProtocol(rawValue: name) != nil { scheme = "\(name)://" }
            rest = text[end.upperBound...]
        }
        guard !rest.hasPrefix("["), let colon = rest.lastIndex(of: ":") else { return "\(scheme)\(rest)" }
        let host = rest[..<colon]
        if host.isEmpty { return "\(scheme)localhost\(rest)" }
        return host.contains(":") ? "\(scheme)[\(host)]\(rest[colon...])" : "\(scheme)\(rest)"
    }

    private static var javaOptions: String { environment()["KAFKA_OPTS"] ?? "" }

    /// The entry `KafkaClient` of the JAAS file that `KAFKA_OPTS` names; nil if there is no such file or entry.
    private static func loginOfJAASFile() throws -> String? {
        guard let path = JavaOptions.path(of: .jaas, in: javaOptions) else { return nil }
        return try JAASEntry.sections(ofFile: readText(path))["KafkaClient"]?.first?.text
    }
}
