import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaConnections
import MartletMetadata
import MartletMirroring
import MartletSchemaClient

/// The options for reaching the cluster that is mirrored.
struct SourceOptions: ParsableArguments {
    @Option(valueName: "HOST:PORT", help: "Brokers of the source, separated by commas.")
    var from: BootstrapServers?
    @Option(valueName: "FILE", kind: .file, help: "Kafka's client settings for the source, for TLS and the login.")
    var fromConfig: String?
    @Option(valueName: "URL", help: "The source's schema registry; the default is to read its topic _schemas.")
    var fromRegistry: String?

    private(set) var settings = ClientSettings()
    /// The source's brokers, by the option or else by the file; nil if neither names them.
    private(set) var addresses: [BrokerAddress]?

    mutating func validate() throws {
        if let fromConfig { settings = try ClientSettings(path: fromConfig) }
        guard let text = from?.argumentText ?? settings["bootstrap.servers"] else { return }
        let source = from == nil ? "bootstrap.servers" : "--from"
        addresses = try BootstrapServers(text, from: source, settings: settings).endpoints
    }

    /// The settings of a mirror that the given options stand for.
    func mirrorSettings() throws -> [String: String?] {
        var texts: [String: String?] = try settings.securityWithoutFiles()
        if let addresses {
            texts[MirrorSettings.Key.source.rawValue] = BootstrapServers(endpoints: addresses).argumentText
        }
        if let fromRegistry {
            guard fromRegistry.hasPrefix("http://") || fromRegistry.hasPrefix("https://"), !fromRegistry.contains("@")
            else {
                throw ValidationError(
                    "--from-registry must be http://HOST:PORT or https://HOST:PORT; its login is basic.auth.user.info in --from-config"
                )
            }
            let access = try RegistryAccess(to: fromRegistry, settings)
            let given: [MirrorSettings.Key: String?] = [
                .schemas: fromRegistry, .schemasLogin: access.userInfo, .schemasAuthorities: access.authorities,
            ]
            for (key, text) in given { texts.updateValue(text, forKey: key.rawValue) }
        }
        return texts
    }
}
