import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletTLS

/// Whether this broker's listeners could use changed `ssl.*` settings. Stored ones that they cannot use would keep it
/// from starting again.
struct TLSTrial: Sendable {
    private let node: NodeID
    private var problem: TLSError?

    /// Tries the settings of a request. Since that reads files, the request is postponed and nil is returned; when it
    /// is served again, the outcome is there.
    ///
    /// - Parameters:
    ///   - types: those of the resources that the request changes.
    ///   - records: what the request would store.
    static func outcome(
        for context: RequestContext, types: [Int8], records: @escaping @Sendable (Controller) -> [MetadataRecord]
    ) -> TLSTrial? {
        let view = context.view
        let session = context.session
        switch session.tlsTrial.take() {
        case .success?: return TLSTrial(node: view.nodeID)
        case .failure(let problem)?: return TLSTrial(node: view.nodeID, problem: problem)
        case nil: break
        }
        let passed = TLSTrial(node: view.nodeID)
        let listeners = view.configurationAtStart.tlsListeners
        guard !listeners.isEmpty, types.contains(ConfigurationResource.Kind.broker.rawValue) else { return passed }
        let controller = Controller(configuration: view.configurationAtStart, image: view.image)
        let settings = view.liveSettings
        let resume = session.postpone()
        session.environment.loop.run(
            on: view.pool, job: { passed.trying(records(controller), over: settings, on: listeners) }
        ) { outcome in
            session.tlsTrial = if let problem = outcome.problem { .failure(problem) } else { .success(()) }
            resume()
        }
        return nil
    }

    /// The error for a resource of the request; nil if it may be changed.
    func refusal(of type: Int8, _ name: String) -> ControllerError? {
        guard let problem, type == ConfigurationResource.Kind.broker.rawValue, Int32(name) == node.rawValue else {
            return nil
        }
        return ControllerError(.invalidRequest, problem.description)
    }

    private func trying(
        _ records: [MetadataRecord], over before: LiveSettings, on listeners: [MartletConfiguration.Listener]
    ) -> TLSTrial {
        var after = before
        for case .configuration(let record) in records
        where record.resource == .broker(node) && record.key.contains("ssl.") {
            after.broker[record.key] = record.value
        }
        guard after.broker != before.broker else { return self }
        do {
            for listener in listeners { try TLSTrial.check(listener, from: before.inForce, to: after.inForce) }
            return self
        } catch {
            return TLSTrial(node: node, problem: error)
        }
    }

    private static func check(
        _ listener: MartletConfiguration.Listener, from before: BrokerSettings, to after: BrokerSettings
    ) throws(TLSError) {
        let new = try ListenerTLS(listener, settings: after).context.identities.map(\.certificate)
        // The old files may be gone already.
        guard let old = try? ListenerTLS(listener, settings: before).context.identities.map(\.certificate) else {
            return
        }
        let own = ListenerSettings(after, listener: listener.name)
        func require(_ key: BrokerSetting<Bool>) throws(TLSError) {
            if own[key] { return }
            throw TLSError(
                "listener \(listener.name): the new certificate has other names, and \(key.name) is not true")
        }
        let keepsSubjects = Set(old.map(\.subject)).isSubset(of: new.map(\.subject))
        if !keepsSubjects { try require(.sslAllowDnChanges) }
        let keepsAlternatives = Set(old.flatMap(\.alternativeNames)).isSubset(of: new.flatMap(\.alternativeNames))
        if !keepsAlternatives { try require(.sslAllowSanChanges) }
    }
}
