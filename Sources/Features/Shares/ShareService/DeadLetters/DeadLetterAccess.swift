import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletMetadata

/// Checks the present permissions of the users for whom one shard writes dead letters.
///
/// Each method that returns a text returns why letters have to wait, or nil if they need not.
final class DeadLetterAccess {
    /// The names of the topics between which records are copied.
    struct Route: Hashable {
        let source: String
        let destination: String
    }

    private static let maximumRememberedRoutes = 10_000

    private let manager: AccessManager
    private let view: ClusterView
    /// The results of `addsReaders`, which goes through all ACLs.
    private var addsReadersByRoute: [Route: Bool] = [:]

    init(shard: ShardContext) {
        manager = shard.environment.access
        view = shard.view
    }

    func aclsChanged() { addsReadersByRoute = [:] }

    /// Checks that each author could copy the records with a client.
    func problem(of authors: SettingAuthors, on route: Route, createsTopic: Bool) -> String? {
        for author in authors.known {
            guard let lack = lack(of: author.user, on: route, createsTopic: createsTopic) else { continue }
            return "\(author.user.principal) \(lack), and is the author of \(author.settings.joined(separator: ", "))"
        }
        return nil
    }

    /// Checks the letters of records that the group gives up without a delivery. For them the authors are not enough:
    ///
    /// 1. An administrator gives a user's group a delay of one day, and a dead-letter topic.
    /// 2. The user has the group read another topic, whose retention is shorter. So each of its records dies.
    /// 3. The user's permission for that topic is revoked. The administrator's permissions would keep the copies coming.
    ///
    /// - Parameter worker: a user who is fetching from the partition.
    func problemOfUndeliveredRecords(authors: SettingAuthors, worker: ActingUser?, on route: Route) -> String? {
        guard let authorizer = manager.authorizer, !manager.isObserving else { return nil }
        if let worker, authorizer.decide(worker.requester, .read, .topic(route.source)).isAllowed { return nil }
        let noWorker = "no worker that may read topic \(route.source) is running"
        guard authors.settingsWithoutAuthor.isEmpty else {
            return "\(noWorker), and no author is known of \(authors.settingsWithoutAuthor.joined(separator: ", "))"
        }
        guard addsReaders(route, by: authorizer) else { return nil }
        return "\(noWorker), and a user who may not read it may read topic \(route.destination)"
    }

    /// Says what the user lacks, like `may not read topic jobs`.
    private func lack(of user: ActingUser, on route: Route, createsTopic: Bool) -> String? {
        guard let authorizer = manager.authorizer else { return nil }
        if user.isDeleted(from: view.image.accounts) { return "was deleted" }
        guard may(user, .read, topic: route.source) else { return "may not read topic \(route.source)" }
        guard may(user, .write, topic: route.destination) else { return "may not write to topic \(route.destination)" }
        guard createsTopic, !authorizer.decide(user.requester, .create, .cluster).isAllowed else { return nil }
        return may(user, .create, topic: route.destination) ? nil : "may not create topic \(route.destination)"
    }

    /// A refusal is audited, as that of a request is.
    private func may(_ user: ActingUser, _ operation: AclOperation, topic: String) -> Bool {
        guard let ruling = manager.authorizer?.decide(user.requester, operation, .topic(topic)) else { return true }
        if ruling.isAllowed { return true }
        let refusal = Refusal(request: "DeadLetters", operation: operation, resource: .topic(topic), ruling: ruling)
        let host = user.requester.hosts.first?.text ?? ""
        return manager.tolerates(refusal, of: AuditedClient(principal: user.principal, host: host, listener: "none"))
    }

    /// Whether somebody may read the destination, but not the source.
    ///
    /// The broker does not know the groups and addresses of users. So a denial for only the source may apply to any reader:
    ///
    /// 1. A group of users may read both topics. Then one of its members is denied the source.
    /// 2. Taken alone, the group may read both and the member neither. But the member still reads the destination.
    private func addsReaders(_ route: Route, by authorizer: Authorizer) -> Bool {
        if let remembered = addsReadersByRoute[route] { return remembered }
        let acls = authorizer.acls
        let patterns = [route.source, route.destination].flatMap { acls.patterns(covering: .topic, Name($0)) }
        let rules = acls.all.filter { patterns.contains($0.pattern) }
        let requesters = rules.map { Requester($0.principal, hosts: [$0.host]) } + [Requester(.everybody, hosts: [])]
        let rulings = requesters.map { requester in
            (
                source: authorizer.decide(requester, .read, .topic(route.source)),
                destination: authorizer.decide(requester, .read, .topic(route.destination))
            )
        }
        let deniesOnlySource = rulings.contains { $0.source.isDeniedByRule && !$0.destination.isDeniedByRule }
        let result = rulings.contains { $0.destination.isAllowed && (deniesOnlySource || !$0.source.isAllowed) }
        if addsReadersByRoute.count >= Self.maximumRememberedRoutes { addsReadersByRoute = [:] }
        addsReadersByRoute[route] = result
        return result
    }
}

extension Ruling {
    fileprivate var isDeniedByRule: Bool { !isAllowed && self != .nothingAllows }
}
