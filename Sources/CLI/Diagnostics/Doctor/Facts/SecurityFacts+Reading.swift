import MartletBrokerCore
import MartletConfiguration
import MartletEtcdGateway
import MartletEtcdStore
import MartletHTTPClient
import MartletOfflineTools
import MartletRuntime
import MartletTLS

extension SecurityFacts {
    /// Reads the files that the settings name, and asks etcd.
    static func read(_ configuration: BrokerConfiguration) -> SecurityFacts {
        var facts = SecurityFacts()
        facts.openData = SecurityFolder.refusal(of: configuration)
        for listener in configuration.tlsListeners {
            do {
                let tls = try ListenerTLS(listener, settings: configuration.settings)
                facts.weakCipherSuites.append((listener.name, tls.context.weakCipherSuites))
                facts.certificates += tls.context.identities.flatMap { [$0.certificate] + $0.intermediates }
                facts.authorities += (try? tls.settings.authorities()) ?? []
            } catch {
                facts.problems.append(error)
            }
        }
        guard let store = configuration.metadataStore, let address = try? EtcdAddress(store.address) else {
            return facts
        }
        let files = TLSFiles(authorities: store.authoritiesFile, certificate: store.certificateFile, key: store.keyFile)
        facts.certificates +=
            (try? TLSSettings { $0 == "ssl.ca.location" ? files.certificate : nil }.authorities()) ?? []
        facts.openEtcd = address.endpoints.first { respondsWithoutLogin($0, of: address, files) }
        return facts
    }

    private static func respondsWithoutLogin(_ member: HostPort, of address: EtcdAddress, _ files: TLSFiles) -> Bool {
        var settings = EtcdGateway.Settings(address: address)
        settings.address.endpoints = [member]
        settings.tls = files
        var responds = false
        try? EventLoop.run(name: "etcd") { eventLoop in
            guard let client = try? HTTPClient(on: eventLoop) else { return eventLoop.stop() }
            let request = EtcdTransaction([.read(.under(address.prefix), limit: 1, namesOnly: true)])
            EtcdGateway(client, settings: settings).run(request) { result in
                if case .success = result { responds = true }
                eventLoop.stop()
            }
        }
        return responds
    }
}
