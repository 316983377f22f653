import MartletCertificatePrincipals
import MartletConfiguration
import MartletSASL
import MartletTLS

/// A listener's TLS state for new connections. Creating it reads files.
package struct ListenerTLS: Sendable {
    package private(set) var settings: TLSSettings
    package private(set) var context: TLSContext
    /// The certificates of the trust store.
    let authorities: [Certificate]
    /// Turns the subjects of certificates into principals; nil if users log in by SASL.
    let mapping: PrincipalMapping?

    /// Reads the listener's settings, and the files that they name.
    ///
    /// - Parameter earlier: its context is kept if no setting and no file has changed.
    package init(_ listener: Listener, settings all: BrokerSettings, earlier: ListenerTLS? = nil) throws(TLSError) {
        let lookup = all.tlsLookup(for: listener)
        do throws(TLSError) {
            let read = try TLSSettings(lookup)
            if let earlier, earlier.settings == read {
                settings = earlier.settings
                context = earlier.context
                authorities = earlier.authorities
            } else {
                settings = read
                context = try TLSContext(server: read)
                // A listener that checks no certificates of clients works with any trust store.
                authorities = (try? read.authorities()) ?? []
            }
            let rules = ListenerSettings(all, listener: listener.name)[.sslPrincipalMappingRules]
            mapping = listener.securityProtocol == .tls ? try PrincipalMapping(rules) : nil
        } catch {
            throw TLSError("listener \(listener.name): \(error)")
        }
    }

    func renewingRevocationLists() throws(TLSError) -> ListenerTLS {
        var renewed = self
        renewed.settings = try settings.renewingRevocationLists()
        if renewed.settings != settings { renewed.context = try TLSContext(server: renewed.settings) }
        return renewed
    }
}
