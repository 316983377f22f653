import ArgumentParsing
import EtcdGateway
import PlainText
import Runtime
import TLS

struct SecureCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "secure",
            abstract: "Make the certificates, the first user and the settings of a secured broker",
            discussion: """
                The first call makes a certificate authority and a user who may do everything. Each call makes the \
                certificate and the settings of one broker: clients log in by SCRAM over TLS, brokers by their \
                certificates, and nobody may do what no ACL allows. For a broker that has its settings already, only \
                the certificates are renewed, and it takes them while it runs. Everything is written to DIR/security.
                """,
            examples: [
                Example("a secured broker on this machine", "martlet secure --data ./data"),
                Example(
                    "a broker of a cluster",
                    "martlet secure --data ./data --broker b1.example --etcd etcds://e1.example/shop"),
            ], seeAlso: ["martlet server", "martlet doctor"])
    }

    @Option(valueName: "DIR", kind: .directory, help: "The directory for the broker's data.")
    var data = "./data"
    @Option(valueName: "HOST", help: "The name or address by which clients and other brokers reach the broker.")
    var broker = "localhost"
    @Option(valueName: "PORT", help: "The port for clients.")
    var port = 9092
    @Option(valueName: "PORT", help: "The port for other brokers.")
    var interBrokerPort = 9093
    @Option(valueName: "NAME", help: "The name of the first user.")
    var user = "admin"
    @Option(valueName: "ADDRESS", help: "The etcd of the broker's cluster: etcds://HOST:PORT,HOST:PORT/NAME.")
    var etcd: String?
    @Option(valueName: "FILE", kind: .file, help: "Where the authority's key is. (default: DIR/security/authority.key)")
    var authorityKey: String?

    func validate() throws {
        // These go into settings and into command lines without quotes.
        for (option, value, others) in [
            ("--data", absolutePath(data), "/._-+@"), ("--user", user, "._-@"), ("--broker", broker, "._-:"),
        ]
        where value.isEmpty || !value.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || others.contains($0)) })
        {
            throw ValidationError("\(option) may only have letters, digits and \(others), but is '\(value)'")
        }
        guard port != interBrokerPort, [port, interBrokerPort].allSatisfy((1...65_535).contains) else {
            throw ValidationError("--port and --inter-broker-port must be different, and from 1 to 65535")
        }
        if let etcd, (try? EtcdAddress(etcd))?.usesTLS != true {
            throw ValidationError("--etcd \(etcd) is not etcds://HOST:PORT,HOST:PORT/NAME")
        }
    }

    func run() throws {
        let folder = try SecurityFolder(data: absolutePath(data), authorityKey: authorityKey.map(absolutePath))
        let clients = HostPort(host: broker, port: UInt16(port))
        let store = try etcd.map { try SecuredEtcd($0, folder) }
        let own = "broker-\(broker)"
        var parts = [
            """
            \(folder.authorityKey) is the key of the certificate authority.
            Take it off this machine: whoever has it can pass for a broker. Only this command needs it (--authority-key).
            """
        ]
        if !folder.has(SecurityFolder.users) {
            try folder.makeFirstUser(user, at: clients)
            parts.append("The user \(user) may do everything. The password is in \(folder["client.properties"]).")
        }
        try folder.issue("\(own)/broker.pem", to: "broker", hosts: [broker])
        try folder.write("\(own)/authority.pem", folder.authority.chainPEM)
        if let store { parts += try store.prepare(brokerFolder: own, host: broker) }
        if folder.has("\(own)/server.properties") {
            parts.append("The certificates in \(folder[own]) are renewed. Its server.properties is kept as it is.")
            if let store, try !hasSettingsForEtcd(folder["\(own)/server.properties"]) {
                parts.append(store.growthInstructions(own))
            }
        } else {
            try folder.write("\(own)/server.properties", settings(folder, own) + (store?.settings(own) ?? ""))
        }
        parts.append(instructions(folder, own, clients))
        try Terminal.current().write(parts.joined(separator: "\n\n") + "\n")
    }

    private func hasSettingsForEtcd(_ path: String) throws -> Bool {
        try readText(path).split(separator: "\n").contains { $0.hasPrefix("martlet.metadata.store") }
    }

    private func settings(_ folder: SecurityFolder, _ own: String) throws -> String {
        func listeners(_ host: String) -> String {
            "CLIENTS://\(HostPort(host: host, port: UInt16(port))),"
                + "BROKERS://\(HostPort(host: host, port: UInt16(interBrokerPort)))"
        }
        let isLocal = broker == "localhost" || SocketAddress(broker, port: 0)?.isLoopback == true
        return """
            node.id=\(try folder.takeNodeID())
            log.dirs=\(absolutePath(data))
            listeners=\(listeners(isLocal ? broker : ""))
            advertised.listeners=\(listeners(broker))
            listener.security.protocol.map=CLIENTS:SASL_SSL,BROKERS:SSL
            inter.broker.listener.name=BROKERS
            ssl.keystore.location=\(folder[own])/broker.pem
            ssl.truststore.location=\(folder[own])/authority.pem
            listener.name.brokers.ssl.client.auth=required
            sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256,PLAIN
            authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
            \(try readText(folder[SecurityFolder.users]))
            """
    }

    private func instructions(_ folder: SecurityFolder, _ own: String, _ address: HostPort) -> String {
        let (java, librdkafka) = (folder["client.properties"], folder["librdkafka.properties"])
        return """
            Start the broker. If \(broker) is another machine, first copy \(folder[own]) to the same place there.
                martlet server --config \(folder[own])/server.properties

            Connect with Martlet, kcat, Python or Java:
                martlet topic list --command-config \(java)
                kcat -F \(librdkafka) -L
                python3 -c 'import confluent_kafka as k; print(k.Producer(dict(line.strip().split("=", 1) \
            for line in open("\(librdkafka)"))).list_topics(timeout=30).topics)'
                kafka-topics.sh --bootstrap-server \(address) --command-config \(java) --list
            """
    }
}
