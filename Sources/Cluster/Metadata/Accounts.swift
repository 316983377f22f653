import MartletBytes
import MartletCollections
import MartletCryptography
import MartletSASL

/// The users and delegation tokens of a cluster.
public struct Accounts: Sendable, Equatable {
    public static let secretBytes = 32

    /// Random bytes from which the salts of unknown users and the key of the HTTP API are made. Nil until one of them is needed.
    public private(set) var secret: [UInt8]?
    /// It stays true when the last user is deleted, so that the initial users are not created again.
    public private(set) var hasHadUsers = false
    /// Each user has at least one credential.
    public private(set) var users: PersistentMap<Name, [ScramMechanism: ScramCredential]> = [:]
    /// The replaced credentials of the users whose password is being rotated. Each has the salting of the one in `users`,
    /// because SCRAM names the salt before the client shows which password it has.
    public private(set) var previousCredentials: PersistentMap<Name, [ScramMechanism: ScramCredential]> = [:]
    /// By their ids. Some may have expired.
    public private(set) var tokens: PersistentMap<Name, DelegationToken> = [:]
    /// The ended sessions of the console, by user. Some may have expired.
    public private(set) var logouts: PersistentMap<Principal, Logouts> = [:]
    /// The keys whose sessions of the console may still be valid, the oldest first.
    public private(set) var sessionKeys: [SessionKey] = []
    /// How many credentials have each style.
    private var styles: [ScramMechanism: [ScramSalting.Style: Int]] = [.sha256: [:], .sha512: [:]]

    /// The user's credential, or else one that no password matches. Its salting looks like that of some real user, and is the
    /// same on every broker. It is made in both cases, so that they take the same time.
    public func credentialOrDecoy(of user: Name, _ mechanism: ScramMechanism) -> ScramCredential {
        let seed = HashFunction.sha512.hmac(of: Array(user.text.utf8), key: secret ?? [])
        let number = seed.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        // By this ranking a name keeps its style when other styles come and go.
        func rank(_ style: ScramSalting.Style) -> UInt64 {
            var generator = SeededGenerator(
                seed: number ^ UInt64(style.iterations) ^ UInt64(style.saltBytes ?? 0) << 32)
            return generator.next()
        }
        let style = styles[mechanism]?.keys.min { rank($0) < rank($1) } ?? ScramSalting.Style()
        let salting = style.salting(randomBytes: HashFunction.sha512.hmac(of: [UInt8(mechanism.rawValue)], key: seed))
        let key = [UInt8](repeating: 0, count: mechanism.hash.byteCount)
        return users[user]?[mechanism] ?? ScramCredential(mechanism, salting, storedKey: key, serverKey: key)
    }

    /// The credentials with which a user can log in: the present one, and then the previous one.
    public func validCredentials(of user: Name, _ mechanism: ScramMechanism) -> [ScramCredential] {
        [users[user]?[mechanism], previousCredentials[user]?[mechanism]].compactMap { $0 }
    }

    /// The user's present or previous credential that is made of this password. It takes milliseconds, also for an unknown user.
    public func credential(of user: Name, _ mechanism: ScramMechanism, matching password: String) -> ScramCredential? {
        let given = ScramCredential(mechanism, credentialOrDecoy(of: user, mechanism).salting, password: password)
        return validCredentials(of: user, mechanism).first { $0.hasKey(of: given) }
    }

    package mutating func apply(_ record: AccountRecord) {
        switch record {
        case .secret(let bytes):
            secret = bytes
            hasHadUsers = true
        case .secretWithoutUsers(let bytes):
            secret = bytes
            hasHadUsers = false
        case .credential(let user, let credential): set(credential, of: user, credential.mechanism)
        case .credentialRemoval(let user, let mechanism): set(nil, of: user, mechanism)
        case .previousCredential(let user, let credential):
            setPrevious(credential, of: user, credential.mechanism)
        case .retirement(let user): previousCredentials[user] = nil
        case .token(let token): tokens[token.id] = token
        case .tokenRemoval(let id): tokens[id] = nil
        case .logouts(let user, let ended): logouts[user] = ended.isEmpty ? nil : ended
        case .sessionKeys(let keys): sessionKeys = keys
        }
    }

    private mutating func set(_ credential: ScramCredential?, of user: Name, _ mechanism: ScramMechanism) {
        var credentials = users[user] ?? [:]
        for case (let style?, let change) in [
            (credentials[mechanism]?.salting.style, -1), (credential?.salting.style, 1),
        ] {
            let count = (styles[mechanism]?[style] ?? 0) + change
            styles[mechanism]?[style] = count == 0 ? nil : count
        }
        credentials[mechanism] = credential
        users[user] = credentials.isEmpty ? nil : credentials
        setPrevious(nil, of: user, mechanism)
    }

    private mutating func setPrevious(_ credential: ScramCredential?, of user: Name, _ mechanism: ScramMechanism) {
        var credentials = previousCredentials[user] ?? [:]
        credentials[mechanism] = credential
        previousCredentials[user] = credentials.isEmpty ? nil : credentials
    }

    var snapshotRecords: [AccountRecord] {
        var records: [AccountRecord] = []
        if let secret { records.append(hasHadUsers ? .secret(secret) : .secretWithoutUsers(secret)) }
        for (user, credentials) in users.sorted(by: { $0.key < $1.key }) {
            records += ScramMechanism.allCases.compactMap { credentials[$0] }.map { .credential(user: user, $0) }
            let previous = ScramMechanism.allCases.compactMap { previousCredentials[user]?[$0] }
            records += previous.map { .previousCredential(user: user, $0) }
        }
        for (user, ended) in logouts.sorted(by: { $0.key.description < $1.key.description }) {
            records.append(.logouts(user: user, ended))
        }
        if !sessionKeys.isEmpty { records.append(.sessionKeys(sessionKeys)) }
        return records + tokens.values.sorted { $0.id < $1.id }.map { .token($0) }
    }
}
