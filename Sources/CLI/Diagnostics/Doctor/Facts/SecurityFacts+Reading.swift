import MartletBrokerCore
import MartletConfiguration
import MartletEtcdGateway
import MartletEtcdStore
import MartletFiles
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
        guard let store = configuration.metadataStore, let address = try? EtcdAddress(store.address) else {
            return facts
        }
        let files = TLSFiles(authorities: store.authoritiesFile, certificate: store.certificateFile, key: store.keyFile)
        facts.add(TLSUse(etcd: store))
        facts.etcdProblem = problem(reading: store)
        facts.openEtcd = address.endpoints.first { respondsWithoutLogin($0, of: address, files) }
        return facts
    }

    private static func respondsWithoutLogin(_ member: HostPort, of address: EtcdAddress, _ files: TLSFiles) -> Bool {
        var settings = EtcdGateway.Settings(address: address)
        settings.address.endpoints = [member]
        settings.tls = files
        let refusal = problem(reading: settings.address) { EtcdGateway(try HTTPClient(on: $0), settings: settings) }
        return refusal == nil
    }

    private mutating func add(_ use: TLSUse) {
        certificates += use.certificates
        authorities += use.authorities
        if let problem = use.problem { problems.append(problem) }
    }

    private static func problem(reading store: BrokerConfiguration.MetadataStore) -> String? {
        do throws(StartupError) {
            let settings = try ClusterSettings(store, makeClient: nil, fileSystem: RealFileSystem())
            return problem(reading: settings.address, makeClient: settings.makeClient)
        } catch {
            return "\(error)"
        }
    }

    /// Reads a key of the cluster, with one attempt for each endpoint. Returns the last error, or nil after a success.
    private static func problem(reading address: EtcdAddress, makeClient: (EventLoop) throws -> any EtcdClient)
        -> String?
    {
        let request = EtcdTransaction([.read(.under(address.prefix), limit: 1, namesOnly: true)])
        var problem: String? = "there is no HTTP client for etcd (Debian package libcurl4)"
        try? EventLoop.run(name: "etcd") { eventLoop in
            guard let etcd = try? makeClient(eventLoop) else { return eventLoop.stop() }
            func attempt(remaining: Int) {
                etcd.run(request) { result in
                    switch result {
                    case .failure where remaining > 1: return attempt(remaining: remaining - 1)
                    case .failure(let error): problem = "\(error)"
                    case .success: problem = nil
                    }
                    eventLoop.stop()
                }
            }
            attempt(remaining: address.endpoints.count)
        }
        return problem
    }
}
