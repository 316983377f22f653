import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletMetadata
import MartletMirroring
import MartletRuntime
import MartletSASL

extension MirrorSettings {
    /// The source's addresses and security. Throws if the settings do not determine them.
    func links() throws(InvalidMirror) -> (addresses: [BrokerAddress], security: LinkSecurity) {
        do {
            let security = try LinkSecurity(clientProperties: security)
            // Otherwise a principal that may create a mirror could log in anywhere with the broker's own keytab.
            if let kerberos = security.kerberos, !kerberos.isSelfContained {
                throw SaslError(
                    "GSSAPI needs sasl.kerberos.keys: brokers read no keytab and no ticket cache for a mirror")
            }
            return (try BootstrapList(source, security: security).addresses, security)
        } catch let error as BootstrapList.Invalid {
            throw InvalidMirror("the source \(error)")
        } catch {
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
