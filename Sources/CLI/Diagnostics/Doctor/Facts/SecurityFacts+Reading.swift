import MartletBrokerCore
import MartletConfiguration
import MartletEtcdGateway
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
                facts.add(TLSUse(listener: listener.name, tls: tls, problem: nil))
            } catch {
                facts.problems.append(error)
            }
        }
        if let store = configuration.metadataStore { facts.addEtcd(store) }
        return facts
    }

    private mutating func add(_ use: TLSUse) {
        certificates += use.certificates
        authorities += use.authorities
        if let problem = use.problem { problems.append(problem) }
    }

    private mutating func addEtcd(_ store: BrokerConfiguration.MetadataStore) {
        guard let address = try? EtcdAddress(store.address) else { return }
        add(TLSUse(etcd: store))
        var settings = EtcdGateway.Settings(address: address)
        settings.tls = TLSFiles(authorities: store.authoritiesFile)
        let stranger = EtcdAdmin(settings)
        openEtcd = address.endpoints.first { stranger.only($0).isAccessible }

        settings.tls.certificate = store.certificateFile
        settings.tls.key = store.keyFile
        do {
            if let user = store.user, let file = store.passwordFile {
                settings.user = EtcdUser(name: user, password: try readPassword(file))
            }
            try EtcdAdmin(settings).checkAccess()
        } catch {
            etcdProblem = "\(error)"
        }
    }
}
