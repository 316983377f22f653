import Glibc
import MartletBroker
import MartletCommandSession
import MartletConfiguration
import MartletLogging
import MartletPlainText
import MartletRuntime
import MartletTextFormats

/// Tells whoever has started the broker that clients can connect, and where. An error is only logged; the broker continues.
struct ReadyReport {
    enum Style {
        case text, json
        /// Text, and the words of Kafka's log that Testcontainers waits for.
        case container
    }

    let style: Style
    /// Gets the JSON.
    let file: String?

    func publish(_ server: BrokerServer, _ configuration: BrokerConfiguration) {
        let json = "\(addresses(server, configuration))\n"
        var lines =
            server.endpoints.map { "martlet ready on \($0)\n" } + server.httpEndpoints.map { "martlet http on \($0)\n" }
        if style == .container {
            lines.append(
                "for tools that wait for Kafka's log: Transitioning from RECOVERY to RUNNING, [KafkaServer id=\(configuration.nodeId)] started, Kafka Server started\n"
            )
        }
        let log = Logger(label: "martlet")
        do {
            if let file { try writeText(json, to: file) }
        } catch {
            log.warning("--ready-file: \(error)")
        }
        do {
            try Terminal.current().write(style == .json ? json : lines.joined())
        } catch {
            log.warning("the output cannot be written", metadata: ["error": "\(error)"])
        }
    }

    func withdraw() {
        var status = stat()
        if let file, lstat(file, &status) == 0, status.st_mode & S_IFMT == S_IFREG { unlink(file) }
    }

    private func addresses(_ server: BrokerServer, _ configuration: BrokerConfiguration) -> JSON {
        func local(_ host: String, _ port: UInt16) -> String {
            HostPort(host: ["", "0.0.0.0", "::"].contains(host) ? "localhost" : host, port: port).description
        }
        func url(_ endpoints: [HostPort], _ listeners: [HTTPListener]) -> JSON {
            zip(endpoints, listeners).map {
                JSON.string("\($1.usesTLS ? "https" : "http")://\(local($0.host, $0.port))")
            }
            .first ?? .null
        }
        return JSON(members: [
            "bootstrap": server.endpoints.first.map { .string(local($0.host, $0.port)) },
            "registry_url": url(server.registryEndpoints, configuration.registryListeners),
            "http_url": url(server.httpEndpoints, configuration.observability.httpListeners),
            "data": .string(configuration.logDirectories.joined(separator: ",")), "pid": .integer(getpid()),
        ])
    }
}
