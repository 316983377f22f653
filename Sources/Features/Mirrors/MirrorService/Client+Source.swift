import Bytes
import KafkaClientCore
import KafkaConnections
import Mirroring
import Runtime

extension MirrorSettings {
    /// The source's addresses and security. Throws if the settings do not determine them.
    func links() throws(InvalidMirror) -> (addresses: [BrokerAddress], security: LinkSecurity) {
        guard let addresses = BrokerAddress.list(source) else {
            throw InvalidMirror("the source must be HOST:PORT, or several separated by commas")
        }
        do { return (addresses, try LinkSecurity(clientProperties: security)) } catch {
            throw InvalidMirror("\(error)")
        }
    }
}

extension Client {
    /// A client of a mirror's source.
    ///
    /// - Parameter callTimeout: for how long a call is repeated.
    convenience init(
        source settings: MirrorSettings, of mirror: String, node: NodeID, callTimeout: Interval,
        on loop: SocketClientLoop
    ) throws(InvalidMirror) {
        let (addresses, security) = try settings.links()
        var configuration = ClientConfiguration(bootstrapServers: addresses, clientId: "martlet-mirror-\(mirror)")
        configuration.allowAutoTopicCreation = false
        configuration.callTimeout = callTimeout
        self.init(loop: loop.secured(by: security), configuration: configuration, seed: UInt64(node.rawValue.magnitude))
    }
}
