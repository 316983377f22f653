import MartletArgumentParsing
import MartletCommandSession
import MartletOfflineTools
import MartletPlainText
import MartletTextFormats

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

                For a new cluster, use 'martlet cluster init'.
                """,
            examples: [
                Example("a secured broker on this machine", "martlet secure --data ./data"),
                Example("one for clients on other machines", "martlet secure --data ./data --broker b1.example"),
            ], seeAlso: ["martlet server", "martlet cluster init", "martlet doctor"])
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
    @Option(valueName: "FILE", kind: .file, help: "Where the authority's key is. (default: DIR/security/authority.key)")
    var authorityKey: String?
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "The etcd with which a secured broker grows to a cluster") var etcd: ExistingEtcdOptions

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
    }

    func run() throws {
        let listeners = SecuredListeners(host: broker, port: UInt16(port), interBrokerPort: UInt16(interBrokerPort))
        let secured = SecuredBroker(
            data: data, listeners: listeners, user: user, etcd: try etcd.read(), authorityKey: authorityKey)
        let instructions = try secured.prepare()
        try Terminal.current().write(
            output.choose(
                instructions, result: "secured",
                [
                    "serverConfig": .string(secured.serverConfig), "commandConfig": .string(secured.commandConfig),
                    "instructions": .string(instructions),
                ]))
    }
}
