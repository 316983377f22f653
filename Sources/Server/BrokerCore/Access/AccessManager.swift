import Authorization
import Bytes
import MartletConfiguration
import MartletLogging
import Metadata
import Runtime

/// The rules of access as one shard knows them.
package final class AccessManager {
    /// How many rules `wanted` may have for one principal, and for all.
    private static let wantedPerPrincipal = 5_000
    private static let maximumWanted = 50_000

    /// nil if all requests are allowed.
    package private(set) var authorizer: Authorizer?
    /// Whether requests pass that the rules refuse.
    package private(set) var isObserving = false
    /// Rises whenever a decision may come out differently.
    private(set) var generation = 0
    package let audit: AuditLogger
    /// The rules that would allow what was observed.
    private var wanted: [Principal: Set<AclBinding>] = [:]
    private var wantedCount = 0
    private let log = Logger(label: "broker")
    private let view: ClusterView
    private let peers: Peers<AccessManager>

    init(_ view: ClusterView, _ loop: EventLoop, _ peers: Peers<AccessManager>) {
        (self.view, self.peers) = (view, peers)
        audit = AuditLogger(loop, view.context, peers.map { $0.audit })
        let settings = view.context.configuration.settings
        guard settings.hasAuthorizer else { return }
        authorizer = Authorizer(
            AclsImage(), superUsers: settings[.superUsers],
            allowsUnguarded: settings[.allowEveryoneIfNoAclFound])
        readMode()
    }

    func update(_ delta: ClusterDelta) {
        guard authorizer != nil,
            delta.aclsChanged || delta.changedConfigurations.contains(where: { $0.kind == .broker })
        else { return }
        authorizer?.acls = delta.image.acls
        generation += 1
        readMode()
    }

    private func readMode() {
        let (key, live, wasObserving) = (BrokerKeys.authorizerMode, view.liveSettings, isObserving)
        isObserving = live.settings.observesRules(storedMode: live.cluster[key])
        if !isObserving { (wanted, wantedCount) = ([:], 0) }
        if isObserving, !wasObserving, peers.index == 0 { log.warning("no ACL is enforced: \(key) is observe") }
    }

    /// Audits that the rules refuse something. Returns whether it may pass all the same.
    package func tolerates(_ refusal: Refusal, of client: AuditedClient) -> Bool {
        var shown = refusal
        shown.resource = Resource(refusal.resource.type, refusal.resource.name.text.clippedForAudit)
        audit.count(.refused(shown, isEnforced: !isObserving), by: client)
        let pattern = ResourcePattern(refusal.resource.type, refusal.resource.name)
        // A client that calls its topic `*` must not be suggested a right to all topics.
        if isObserving, refusal.ruling == .nothingAllows, shown == refusal, !pattern.isWildcard,
            client.principal != .everybody
        {
            want(AclBinding(.allow, client.principal, refusal.operation, pattern))
        }
        return isObserving
    }

    private func want(_ rule: AclBinding) {
        func hasCapacity() -> Bool {
            wantedCount < AccessManager.maximumWanted
                && wanted[rule.principal]?.count ?? 0 < AccessManager.wantedPerPrincipal
        }
        guard hasCapacity(), wanted[rule.principal, default: []].insert(rule).inserted else { return }
        wantedCount += 1
        guard !hasCapacity() else { return }
        log.warning(
            "too much was observed: 'martlet acl suggest' will miss rules", metadata: ["principal": "\(rule.principal)"]
        )
    }

    /// Gives the rules that would allow what all shards have observed.
    package func suggest(then: @escaping ([AclBinding]) -> Void) {
        peers.callAll({ Array($0.wanted.values.joined()) }, then: { then(Array($0.joined())) })
    }
}
