import Authorization
import Bytes
import Configuration
import Metadata
import Runtime

/// The rules of access as one shard knows them.
final class AccessDesk {
    /// The memory for `wanted`, in bytes.
    private static let maximumWantedBytes = 8 << 20

    /// nil if everybody may do everything.
    private(set) var authorizer: Authorizer?
    /// Whether requests pass that the rules refuse.
    private(set) var isObserving = false
    /// Rises whenever a decision may come out differently.
    private(set) var generation = 0
    let audit: AuditDesk
    /// The rules that would allow what was observed.
    private var wanted: Set<AclBinding> = []
    private var wantedBytes = 0
    private let view: ClusterView
    private let peers: Peers<AccessDesk>

    init(_ view: ClusterView, _ loop: Shard, _ peers: Peers<AccessDesk>) {
        (self.view, self.peers) = (view, peers)
        audit = AuditDesk(loop, view.context, peers.map { $0.audit })
        let settings = view.context.configuration.settings
        guard settings.hasAuthorizer else { return }
        authorizer = Authorizer(
            AclsImage(), superUsers: settings.value(of: "super.users")?.text ?? "",
            allowsUnguarded: settings.value(of: "allow.everyone.if.no.acl.found") == .boolean(true))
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
        isObserving = view.liveSettings.inForce.value(of: "martlet.authorizer.mode")?.text == "observe"
        if !isObserving { (wanted, wantedBytes) = ([], 0) }
    }

    /// Audits that the rules refuse something. Returns whether it may pass all the same.
    func tolerates(_ refusal: Refusal, of actor: AuditActor) -> Bool {
        audit.count(.refused(refusal, isEnforced: !isObserving), by: actor)
        guard isObserving else { return false }
        let pattern = ResourcePattern(refusal.resource.type, refusal.resource.name)
        // A client that calls its topic `*` must not be suggested a right to all topics.
        if refusal.ruling == .nothingAllows, !pattern.isWildcard, actor.principal != .everybody,
            wantedBytes < AccessDesk.maximumWantedBytes,
            wanted.insert(AclBinding(.allow, actor.principal, refusal.operation, pattern)).inserted
        {
            wantedBytes += 200 + pattern.name.text.utf8.count
        }
        return true
    }

    /// Gives the rules that would allow what all shards have observed.
    func suggest(then: @escaping ([AclBinding]) -> Void) {
        peers.askAll({ $0.wanted }, then: { then(Array($0.joined())) })
    }
}
