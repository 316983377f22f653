import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaToolSyntax
import MartletRuntime

/// `cub kafka-ready` of Confluent's images: waits until a cluster has enough brokers.
struct KafkaReadyTool: ToolCommand {
    static let summary = "'cub kafka-ready -b HOST:PORT BROKERS SECONDS' waits until the cluster has so many brokers."
    static let options = [
        ToolOption("bootstrap_broker_list", .value, aliases: ["b"], help: "The brokers to connect to."),
        ToolOption("config", .value, aliases: ["c"], help: "A file with the client's properties."),
        ToolOption("security-protocol", .value, aliases: ["s"], help: "Any but PLAINTEXT needs --config."),
        ToolOption("zookeeper_connect", .unsupported, aliases: ["z"], help: "Use -b HOST:PORT."),
    ]
    static let takesOperands = true
    static let usageStatus = ExitCode.usage

    private static let retryInterval = Interval.seconds(1)

    private let connection: ToolConnection
    private let expectedBrokers: Int
    private let timeout: Interval

    init(_ arguments: ToolArguments) throws {
        let operands = arguments.operands
        guard operands.first == "kafka-ready" else {
            throw ToolError("only the action kafka-ready is supported in Martlet's image")
        }
        guard operands.count == 3, let brokers = Int(operands[1]), let seconds = Int32(operands[2]) else {
            throw ToolError("kafka-ready needs two numbers: the expected brokers, and the timeout in seconds")
        }
        expectedBrokers = brokers
        timeout = .seconds(Int64(max(0, seconds)))
        if arguments.value("security-protocol") ?? "PLAINTEXT" != "PLAINTEXT" {
            try arguments.check("security-protocol", needs: ["config"])
        }
        // The file is often that of a broker or of Kafka Connect, so its other properties deserve no warning.
        var properties = try ToolProperties(clientFile: arguments.value("config"))
        guard let servers = arguments.value("bootstrap_broker_list") ?? properties.remaining["bootstrap.servers"] else {
            throw ToolError("kafka-ready needs -b, or a file with bootstrap.servers")
        }
        connection = try ToolConnection(servers: servers, taking: &properties, clientID: "adminclient-1")
    }

    func run() throws {
        try connection.run { session in
            // A refused login does not end the wait: another container may be about to create the user.
            session.client.onRefusal = nil
            let deadline = session.eventLoop.now + timeout
            var foundBrokers = 0
            var lastError: ClientError?
            repeat {
                let result = try session.wait(until: deadline) {
                    session.client.describeCluster(topics: [], completion: $0)
                }
                switch result {
                case .success(let cluster):
                    foundBrokers = cluster.brokers.count
                    lastError = nil
                    if foundBrokers >= expectedBrokers { return }
                case .failure(let error): lastError = error
                case nil: break
                }
                try session.sleep(until: min(session.eventLoop.now + Self.retryInterval, deadline))
            } while session.eventLoop.now < deadline
            throw CommandFailure(
                "Expected \(expectedBrokers) brokers but found only \(foundBrokers).", advice: lastError?.message)
        }
    }
}
