import Authorization
import Bytes
import KafkaProtocol
import Metadata
import Partitions
import Runtime

/// The permissions of one connection's client.
package final class Access {
    /// Topics for which an operation was allowed. A client names the same ones in request after request.
    private struct GrantedTopics {
        /// Of the rules that have allowed it.
        var generation = -1
        var last = UUID.zero
        var all: Set<UUID> = []
    }

    /// What the audit has as the listener of the HTTP API.
    package static let httpListener = "console"

    package private(set) var login = Login.anonymous
    private let manager: AccessManager
    private(set) var peer: SocketAddress
    private(set) var listener: String
    private var isImpersonating = false
    private(set) lazy var host = peer.hostText
    private lazy var requester = makeRequester()
    private var (readable, writable) = (GrantedTopics(), GrantedTopics())
    /// The generation of the rules that last allowed a fetch as a follower.
    private var replicationGeneration = -1
    /// The first rules that allowed parts of a request, for the audit of its changes.
    private var grounds: (request: UInt64, rulings: [Ruling]) = (0, [])

    init(_ manager: AccessManager, peer: SocketAddress, listener: String) {
        (self.manager, self.peer, self.listener) = (manager, peer, listener)
    }

    // MARK: Logins

    /// Makes the connection that of a user of the HTTP API, for good.
    func impersonate(_ user: Login, at peer: SocketAddress) {
        guard !isImpersonating else { return }
        (self.peer, host, listener) = (peer, peer.hostText, Access.httpListener)
        logIn(Login(user.principal, groups: user.groups, mechanism: nil))
        isImpersonating = true
    }

    func logIn(_ login: Login) {
        // The broker that has made the connection renews its own login (KIP-368), which must not bring its rights back.
        guard !isImpersonating else { return }
        self.login = login
        (requester, readable, writable) = (makeRequester(), GrantedTopics(), GrantedTopics())
        replicationGeneration = -1
        if let mechanism = login.mechanism {
            manager.audit.count(
                .loggedIn(mechanism: login.isByDelegationToken ? "delegation token" : mechanism),
                by: client(login.principal))
        }
    }

    func refuseLogin(user: String?, mechanism: String, reason: String) {
        manager.audit.count(
            .loginFailed(mechanism: mechanism, reason: reason),
            by: client(user.map { .user($0.clippedForAudit) } ?? .anonymous))
    }

    private func makeRequester() -> Requester {
        login.requester(at: peer)
    }

    private func client(_ principal: Principal) -> AuditedClient {
        AuditedClient(principal: principal, host: host, listener: listener)
    }

    // MARK: Rights

    /// Whether the client may perform the operation. A refusal is audited.
    ///
    /// - Parameter request: the request's number, if it can change the metadata.
    func may(_ operation: AclOperation, _ resource: Resource, in api: ApiKey, request: UInt64? = nil) -> Bool {
        guard let ruling = manager.authorizer?.decide(requester, operation, resource) else { return true }
        if let request {
            if grounds.request != request { grounds = (request, []) }
            let counts = ruling.isAllowed || manager.isObserving
            if counts, grounds.rulings.count < 8, !grounds.rulings.contains(ruling) { grounds.rulings.append(ruling) }
        }
        return ruling.isAllowed
            || manager.tolerates(
                Refusal(request: api.name, operation: operation, resource: resource, ruling: ruling),
                of: client(login.principal))
    }

    /// Whether the rules allow something, also while they are only observed.
    package func has(_ operation: AclOperation, _ resource: Resource) -> Bool {
        manager.authorizer?.decide(requester, operation, resource).isAllowed ?? true
    }

    /// Whether a list may show something that the client has not requested by name. Nothing is audited.
    package func sees(_ operation: AclOperation, _ resource: Resource) -> Bool {
        manager.isObserving || has(operation, resource)
    }

    /// A predicate, usable on any thread, for the resources of a type that the client may see now.
    package func visibility(of type: ResourceType) -> @Sendable (String) -> Bool {
        guard let authorizer = manager.authorizer, !manager.isObserving else { return { _ in true } }
        return { [requester] in authorizer.decide(requester, .describe, Resource(type, $0)).isAllowed }
    }

    /// The operations that the client may do, with a bit for each (KIP-430).
    package func operations(on resource: Resource) -> Int32 {
        if resource.type == .cluster, !sees(.describe, resource) { return 0 }
        return resource.type.operations.reduce(0) { sees($1, resource) ? $0 | 1 << Int32($1.rawValue) : $0 }
    }

    package var mayWriteAnyTopic: Bool { manager.authorizer?.allowsWritingAnyTopic(requester) ?? true }

    @inline(__always)
    func mayWrite(_ topic: TopicEntry) -> Bool {
        topic.id == writable.last && writable.generation == manager.generation
            || may(.write, topic, in: .produce, &writable)
    }

    func mayRead(_ topic: TopicEntry) -> Bool {
        topic.id == readable.last && readable.generation == manager.generation
            || may(.read, topic, in: .fetch, &readable)
    }

    /// Whether the client may still fetch as a follower. It is asked for each partition, so the rules are consulted once per change.
    func mayReplicate() -> Bool {
        if replicationGeneration == manager.generation { return true }
        guard sees(.clusterAction, .cluster) else { return false }
        replicationGeneration = manager.generation
        return true
    }

    @inline(never)
    private func may(
        _ operation: AclOperation, _ topic: TopicEntry, in api: ApiKey, _ granted: inout GrantedTopics
    ) -> Bool {
        if granted.generation != manager.generation || granted.all.count > 3_000 {
            granted = GrantedTopics(generation: manager.generation)
        }
        if !granted.all.contains(topic.id) {
            guard has(operation, .topic(topic.name)) else { return may(operation, .topic(topic.name), in: api) }
            granted.all.insert(topic.id)
        }
        granted.last = topic.id
        return true
    }

    // MARK: Changes

    /// Returns the function that audits what the request that is being served will change.
    package func changeAuditor(_ api: ApiKey, request: UInt64) -> (_ changes: () -> [String], _ isConfirmed: Bool) ->
        Void
    {
        guard manager.audit.isComplete else { return { _, _ in } }
        let (client, rulings) = (client(login.principal), grounds.request == request ? grounds.rulings : [])
        return { [audit = manager.audit] changes, isConfirmed in
            audit.write(
                changes().map { .changed($0, request: api.name, rulings, isConfirmed: isConfirmed) }, by: client)
        }
    }
}
