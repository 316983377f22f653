import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletDeclarations
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletSASL
import MartletServerAdmin

/// Finds out whether users have their declared passwords. No request returns a stored hash, so this logs in as each user.
/// On a listener without SCRAM it asks the broker instead, which needs more permissions and works only at Martlet.
final class PasswordComparison {
    private enum Login { case accepted, wrongPassword, notOffered }

    private let declared: [Name: String]
    private let session: ClusterSession
    private let security: LinkSecurity
    /// The mechanisms that the listener may offer. One that it turns down is not tried again.
    private var mechanisms: [ScramMechanism]

    /// - Parameter security: that of the session, whose TLS settings the logins use.
    init(declared: [Name: String], session: ClusterSession, security: LinkSecurity) {
        self.declared = declared
        self.session = session
        self.security = security
        let usesSASL = security.credentials != nil || security.kerberos != nil
        mechanisms = usesSASL ? ScramMechanism.allCases : []
    }

    /// Compares the passwords of those users who have both a stored and a declared one. It fails if a connection does.
    func compare(storedFor stored: [Name: DescribedUser]) throws -> [Name: ClusterState.Password] {
        var results: [Name: ClusterState.Password] = [:]
        var logins: [(user: Name, password: String, mechanism: ScramMechanism)] = []
        for (user, password) in declared.sorted(by: { $0.key < $1.key }) {
            guard let storedMechanisms = stored[user]?.mechanisms else { continue }
            if contradictsOwnLogin(user: user, password: password) {
                results[user] = .different
            } else if Set(storedMechanisms) != Set(ScramMechanism.allCases) {
                results[user] = .incomplete
            } else {
                results[user] = .unknown
                // A run that was killed between the two mechanisms has left the old password in the second.
                logins += mechanisms.map { (user, password, $0) }
            }
        }
        for login in logins where mechanisms.contains(login.mechanism) && results[login.user] != .different {
            switch try logIn(with: .scram(login.mechanism, user: login.user.text, password: login.password)) {
            case .accepted: results[login.user] = .same
            case .wrongPassword: results[login.user] = .different
            case .notOffered: mechanisms.removeAll { $0 == login.mechanism }
            }
        }
        for user in results.filter({ $0.value == .unknown }).keys.sorted() {
            guard let password = declared[user], let described = stored[user] else { continue }
            let isSame = try session.call {
                session.admin.users.hasPassword(password, user: user.text, stored: described, completion: $0)
            }
            if let isSame { results[user] = isSame ? .same : .different }
        }
        return results
    }

    /// Whether the session itself has logged in as this user with another password, which holds for PLAIN too.
    private func contradictsOwnLogin(user: Name, password: String) -> Bool {
        guard security.passwordUser == user.text, case .password(let credentials)? = security.credentials else {
            return false
        }
        switch credentials {
        case .plain(_, let own), .scram(_, _, let own, _): return own != password
        default: return false
        }
    }

    private func logIn(with credentials: SaslCredentials) throws -> Login {
        let loop = session.loop.secured(by: security.loggingIn(by: .password(credentials), extensions: .none))
        let client = Client(loop: loop, configuration: session.client.configuration, seed: .random(in: 0 ... .max))
        defer { client.close() }
        do {
            _ = try session.call { client.describeCluster(topics: [], completion: $0) }
            return .accepted
        } catch let error as ClientError where error.code == .refused {
            // With these words both Kafka and Martlet turn credentials down.
            return error.message.contains("Authentication failed") ? .wrongPassword : .notOffered
        }
    }
}
