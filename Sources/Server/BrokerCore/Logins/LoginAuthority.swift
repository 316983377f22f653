import MartletBytes
import MartletClocks
import MartletCollections
import MartletConfiguration
import MartletCryptography
import MartletMetadata
import MartletSASL
import MartletTextFormats

/// A snapshot of the credentials that one listener accepts. A value, so that any thread can use it.
struct LoginAuthority: SaslAuthority, Sendable {
    let accounts: Accounts
    let realm: SaslSettings.Realm
    /// `delegation.token.secret.key`.
    let tokenKey: [UInt8]?
    let signingKeys: JSONWebKeySet
    /// Those of all listeners. `realm` says which one applies.
    let kerberosAuthorities: [KerberosAuthority]
    let now: WallTime

    func salting(for claim: ScramClaim) -> ScramSalting {
        guard claim.isDelegationToken else { return credential(for: claim).salting }
        // Not derived from the secret key, which the salt would expose to offline guessing. The password is too long to
        // need a salt.
        return ScramSalting(randomBytes: claim.mechanism.hash.digest(of: Array(claim.name.utf8)))
    }

    func credential(for claim: ScramClaim) -> ScramCredential {
        guard claim.isDelegationToken else { return accounts.credentialOrDecoy(of: Name(claim.name), claim.mechanism) }
        let hmac = DelegationToken.hmac(id: Name(claim.name), secretKey: tokenKey ?? [])
        return ScramCredential(claim.mechanism, salting(for: claim), password: Base64.encode(hmac))
    }

    func previousCredential(for claim: ScramClaim) -> ScramCredential? {
        claim.isDelegationToken ? nil : accounts.previousCredentials[Name(claim.name)]?[claim.mechanism]
    }

    func identity(for claim: ScramClaim) throws(SaslError) -> SaslIdentity {
        guard claim.isDelegationToken else {
            guard let credentials = accounts.users[Name(claim.name)] else { throw .unknownUser }
            guard credentials[claim.mechanism] != nil else {
                throw SaslError("the user has no password for this mechanism")
            }
            return SaslIdentity(user: claim.name)
        }
        guard let tokenKey, let token = accounts.tokens[Name(claim.name)], token.hmac(secretKey: tokenKey) != nil else {
            throw SaslError("unknown delegation token")
        }
        guard !token.hasExpired(at: now) else { throw SaslError("the delegation token has expired") }
        return SaslIdentity(user: token.owner.name.text, expiryMs: token.expiryMs, isByDelegationToken: true)
    }

    /// Checks a password against all that the user has. A refusal takes the same steps whether the user exists or not.
    func identity(user: String, password: String) throws(SaslError) -> SaslIdentity {
        let configured = realm.passwordDigests[Array(user.utf8)]
        let digest = SaslSettings.Realm.digest(password)
        if digest.equalsInConstantTime(configured ?? []) { return SaslIdentity(user: user) }
        for mechanism in ScramMechanism.allCases {
            guard let credential = accounts.credential(of: Name(user), mechanism, matching: password) else { continue }
            var identity = SaslIdentity(user: user)
            identity.credential = .password(credential)
            return identity
        }
        let isKnown = configured != nil || accounts.users[Name(user)] != nil
        throw isKnown ? .wrongPassword : .unknownUser
    }

    func identity(bearerToken: String) throws(SaslError) -> SaslIdentity {
        guard let provider = realm.provider else { throw SaslError("no OAuth provider is configured") }
        return try provider.rules.identity(token: bearerToken, keys: signingKeys, now: now)
    }

    func accept(kerberosToken: [UInt8]) throws(SaslError) -> AcceptedTicket {
        guard let kerberos = kerberosAuthorities.first(where: { $0.settings == realm.kerberos }) else {
            throw SaslError("Kerberos is not configured")
        }
        return try kerberos.accept(kerberosToken, now: now)
    }
}

extension Login {
    package convenience init(_ identity: SaslIdentity, mechanism: SaslMechanism) {
        self.init(
            .user(identity.user), groups: identity.groups.map { Principal(type: "Group", name: Name($0)) },
            mechanism: mechanism.rawValue, isByDelegationToken: identity.isByDelegationToken)
    }
}
