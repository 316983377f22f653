/// Who has logged in.
public struct SaslIdentity: Equatable, Sendable {
    public let user: String
    public let groups: [String]
    /// When the token ends, in milliseconds since 1970; nil for a password.
    public let expiryMs: Int64?
    public let isByDelegationToken: Bool

    public init(user: String, groups: [String] = [], expiryMs: Int64? = nil, isByDelegationToken: Bool = false) {
        (self.user, self.groups, self.expiryMs, self.isByDelegationToken) = (
            user, groups, expiryMs, isByDelegationToken
        )
    }
}

/// Who a SCRAM client says that it is.
public struct ScramClaim: Sendable {
    public let mechanism: ScramMechanism
    /// A user, or the id of a delegation token.
    public let name: String
    public let isDelegationToken: Bool
}

/// Knows who may log in.
public protocol SaslAuthority {
    /// For an unknown name, a made-up one that is the same each time.
    func salting(for claim: ScramClaim) -> ScramSalting
    /// For an unknown name, a made-up one.
    func credential(for claim: ScramClaim) -> ScramCredential
    /// Who the client is, provided that its proof is right.
    func identity(for claim: ScramClaim) throws(SaslError) -> SaslIdentity
    func identity(user: String, password: String) throws(SaslError) -> SaslIdentity
    func identity(bearerToken: String) throws(SaslError) -> SaslIdentity
}
