import Broker
import Configuration
import EtcdGateway
import EtcdStore
import HTTPClient
import Runtime
import TLS

/// Checks of certificates, ciphers and the login at etcd.
extension Diagnosis {
    private static let noticeSeconds: Int64 = 30 * 86_400

    /// Reads the files that the settings name, and asks etcd.
    ///
    /// - Parameter now: seconds since 1970.
    mutating func examineSecurity(_ configuration: BrokerConfiguration, now: Int64) {
        var certificates: [Certificate] = []
        for listener in configuration.listeners where listener.securityProtocol.usesTLS {
            do {
                let tls = try ListenerTLS(listener, configuration.settings)
                examineCiphers(tls.context, of: listener.name)
                certificates += tls.context.identities.flatMap { [$0.certificate] + $0.intermediates }
                // Large trust stores have authorities that ended long ago, and that nobody misses.
                certificates += ((try? tls.settings.authorities()) ?? []).filter {
                    $0.end > now - Diagnosis.noticeSeconds
                }
            } catch {
                find(
                    .error, "tls.unusable", "\(error)", why: "The broker does not start.",
                    fix: "correct the setting, or let 'martlet secure' make keys and settings")
            }
        }
        if let store = configuration.metadataStore {
            certificates +=
                (try? TLSSettings { $0 == "ssl.ca.location" ? store.certificateFile : nil }.authorities()) ?? []
            examineLogin(at: store)
        }
        var seen: Set<String> = []
        for certificate in certificates where seen.insert(certificate.pem).inserted { examineEnd(certificate, now) }
    }

    private mutating func examineEnd(_ certificate: Certificate, _ now: Int64) {
        guard certificate.end < now + Diagnosis.noticeSeconds else { return }
        let word = certificate.end < now ? "ended" : "ends"
        find(
            certificate.end < now ? .error : .warning, "certificate.\(word)",
            "the certificate of \(certificate.subject.printable) \(word) at \(Instant.text(certificate.end * 1_000))",
            why: "No connection that depends on it can be made after that.",
            fix: "replace its file, which a running broker notices; if 'martlet secure' has made it, call that again")
    }

    private mutating func examineCiphers(_ context: TLSContext, of listener: String) {
        let weak = context.weakCipherSuites
        guard !weak.isEmpty else { return }
        find(
            .warning, "tls.ciphers", "the listener \(listener) allows \(named(weak))",
            why:
                "These lack forward secrecy, so that a stolen key opens recorded traffic, or authenticated encryption.",
            fix: "remove them from ssl.cipher.suites, or remove the setting")
    }

    private mutating func examineLogin(at store: BrokerConfiguration.MetadataStore) {
        guard let address = try? EtcdAddress(store.address) else { return }
        let files = TLSFiles(authorities: store.authoritiesFile, certificate: store.certificateFile, key: store.keyFile)
        guard let open = address.endpoints.first(where: { answersWithoutLogin($0, of: address, files) }) else { return }
        find(
            .warning, "etcd.open", "etcd at \(open) answers without a login",
            why: "Whoever can connect to it can read and change all topics, users and ACLs.",
            fix: "martlet secure --etcd etcds://\(open)/\(address.name) prints the commands that turn logins on")
    }

    private func answersWithoutLogin(_ member: HostPort, of address: EtcdAddress, _ files: TLSFiles) -> Bool {
        var settings = EtcdGateway.Settings(address: address)
        (settings.address.endpoints, settings.tls) = ([member], files)
        var answers = false
        try? Shard.run(name: "etcd") { shard in
            guard let client = try? HTTPClient(on: shard) else { return shard.stop() }
            let question = EtcdTransaction([.read(.under(address.prefix), limit: 1, namesOnly: true)])
            EtcdGateway(client, settings: settings).run(question) { result in
                if case .success = result { answers = true }
                shard.stop()
            }
        }
        return answers
    }
}
