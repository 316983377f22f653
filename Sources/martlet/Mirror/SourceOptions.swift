import BrokerLinks
import CommandLine
import Mirroring

/// The options for reaching the cluster that is copied.
struct SourceOptions: ParsableArguments {
    @Option(valueName: "HOST:PORT", help: "Brokers of the source, separated by commas.")
    var from: BootstrapServers?
    @Option(valueName: "FILE", kind: .file, help: "Kafka's client settings for the source, for TLS and the login.")
    var fromConfig: String?

    private(set) var settings = ClientSettings()

    mutating func validate() throws {
        guard let fromConfig else { return }
        settings = try ClientSettings(path: fromConfig)
    }

    /// The source's brokers, by the option or else by the file; nil if neither names them.
    var addresses: [BrokerAddress]? { from?.endpoints ?? settings["bootstrap.servers"].flatMap(BrokerAddress.list) }

    /// The settings of a mirror that the given options stand for.
    func mirrorSettings() throws -> [String: String?] {
        var texts: [String: String?] = try settings.securityWithoutFiles()
        if let addresses {
            texts[MirrorSettings.Key.source.rawValue] = BootstrapServers(endpoints: addresses).argumentText
        }
        return texts
    }
}
