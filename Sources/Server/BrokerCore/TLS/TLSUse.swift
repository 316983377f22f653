import MartletConfiguration
import MartletTLS

/// The certificates that a broker uses for a listener or for etcd, and whether their files could be used again.
package struct TLSUse: Sendable {
    /// The name of a listener, which is in capitals, or "etcd".
    package let usage: String
    /// The broker's own certificates with their intermediates.
    package private(set) var certificates: [Certificate] = []
    package private(set) var authorities: [Certificate] = []
    /// Why the next start would fail with the present files.
    package private(set) var problem: TLSError?

    package init(listener: String, tls: ListenerTLS, problem: TLSError?) {
        usage = listener
        certificates = tls.context.identities.flatMap(\.chain)
        authorities = tls.authorities
        self.problem = problem
    }

    /// Reads the files for connections to etcd, so it blocks.
    package init(etcd store: BrokerConfiguration.MetadataStore) {
        usage = "etcd"
        let files = [
            "ssl.ca.location": store.authoritiesFile, "ssl.certificate.location": store.certificateFile,
            "ssl.key.location": store.keyFile,
        ].compactMapValues { $0 }
        do throws(TLSError) {
            let settings = try TLSSettings { files[$0] }
            authorities = try settings.authorities()
            certificates = try settings.identities().flatMap(\.chain)
        } catch {
            problem = TLSError("the files of martlet.metadata.store: \(error)")
        }
    }
}

extension TLSIdentity {
    fileprivate var chain: [Certificate] { [certificate] + intermediates }
}
