import MartletEtcdGateway
import MartletPlainText
import MartletRuntime
import MartletTLS

/// The certificates and the settings of one secured broker.
package struct SecuredBroker {
    /// The directory for the broker's data.
    let data: String
    /// The name or address by which clients and other brokers reach it.
    let broker: String
    let port: Int
    let interBrokerPort: Int
    /// The name of the first user.
    let user: String
    let etcd: String?
    /// The path of the authority's key; nil for that in the data directory.
    let authorityKey: String?

    package init(
        data: String, broker: String, port: Int, interBrokerPort: Int, user: String, etcd: String?,
        authorityKey: String?
    ) {
        self.data = data
        self.broker = broker
        self.port = port
        self.interBrokerPort = interBrokerPort
        self.user = user
        self.etcd = etcd
        self.authorityKey = authorityKey
    }

    /// Writes the files, and returns what is to be done next, and the paths of the settings.
    package func prepare() throws -> (instructions: String, serverConfig: String, commandConfig: String) {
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
        return (parts.joined(separator: "\n\n") + "\n", folder["\(own)/server.properties"], folder["client.properties"])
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
        let java = folder["client.properties"]
        let librdkafka = folder["librdkafka.properties"]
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
