import MartletArgumentParsing
import MartletCommandSession
import MartletEtcdGateway
import MartletOfflineTools
import MartletPlainText
import MartletTLS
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
    @OptionGroup var output: OutputOptions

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
        let secured = SecuredBroker(
            data: data, broker: broker, port: port, interBrokerPort: interBrokerPort, user: user, etcd: etcd,
            authorityKey: authorityKey)
        let (instructions, serverConfig, commandConfig) = try secured.prepare()
        try Terminal.current().write(
            output.choose(
                instructions, result: "secured",
                [
                    "serverConfig": .string(serverConfig), "commandConfig": .string(commandConfig),
                    "instructions": .string(instructions),
                ]))
    }
}
