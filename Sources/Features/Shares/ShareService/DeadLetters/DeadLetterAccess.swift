import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletMetadata

/// Checks the present permissions of the users for whom one shard writes dead letters.
///
/// Each method that returns a text returns why letters have to wait, or nil if they need not.
struct DeadLetterAccess {
    /// The names of the topics between which records are copied.
    struct Route {
        let source: String
        let destination: String
    }

    private let manager: AccessManager
    private let view: ClusterView

    init(shard: ShardContext) {
        manager = shard.environment.access
        view = shard.view
    }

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
    /// A user could also reset the group again and again, and so have letters written outside of the user's quota.
    ///
    /// - Parameter worker: a user who is fetching from the partition.
    func problemOfUndeliveredRecords(in topic: String, worker: ActingUser?) -> String? {
        guard let authorizer = manager.authorizer, !manager.isObserving else { return nil }
        if let worker, authorizer.decide(worker.requester, .read, .topic(topic)).isAllowed { return nil }
        return "no worker that may read topic \(topic) is running"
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
}
