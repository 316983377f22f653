import MartletBytes
import MartletClocks
import MartletCollections
import MartletConfiguration
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// Delegation tokens (KIP-48).
extension Controller {
    // Every user may create tokens, and must not be able to fill the metadata with them.
    static let maximumTokens = 20_000
    static let maximumTokensPerRequester = 2_000
    /// For the names of all principals of one token.
    static let maximumTokenBytes = 2_048

    private var tokenSettings: SaslSettings.DelegationTokens { configuration.sasl.delegationTokens }

    /// - Parameter lifetimeMs: the longest that is allowed, unless it is positive.
    public func createDelegationToken(
        owner: Principal, requester: Principal, renewers: [Principal], lifetimeMs: Int64, now: WallTime,
        using random: inout some RandomNumberGenerator
    ) -> ControllerResult<CreateDelegationTokenResponse> {
        func refuse(_ error: ErrorCode) -> ControllerResult<CreateDelegationTokenResponse> {
            ControllerResult(reply: CreateDelegationTokenResponse(error, owner: owner, requester: requester))
        }
        guard let key = tokenSettings.secretKey else { return refuse(.delegationTokenAuthDisabled) }
        let tokens = image.accounts.tokens
        guard tokens.count < Self.maximumTokens,
            tokens.count(where: { $0.value.requester == requester }) < Self.maximumTokensPerRequester,
            ([owner, requester] + renewers).reduce(0, { $0 + $1.description.utf8.count }) <= Self.maximumTokenBytes
        else { return refuse(.policyViolation) }

        let id = Name(UUID.random(using: &random).description)
        let hmac = DelegationToken.hmac(id: id, secretKey: key)
        var token = DelegationToken(
            id: id, owner: owner, requester: requester, renewers: renewers, hmac: hmac, issuedMs: now.timestamp,
            lifetimeMs: min(lifetimeMs > 0 ? lifetimeMs : .max, tokenSettings.maximumLifetimeMs))
        token.expire(after: tokenSettings.renewalPeriodMs, from: now)
        var response = CreateDelegationTokenResponse(.none, owner: owner, requester: requester)
        response.tokenId = id.text
        response.hmac = hmac
        response.issueTimestampMs = now.timestamp
        response.expiryTimestampMs = token.expiryMs
        response.maxTimestampMs = token.latestExpiryMs
        return ControllerResult(records: [.account(.token(token))], reply: response)
    }

    public func renewDelegationToken(
        _ request: RenewDelegationTokenRequest, by principal: Principal, now: WallTime
    ) -> ControllerResult<RenewDelegationTokenResponse> {
        let period = min(request.renewPeriodMs > 0 ? request.renewPeriodMs : .max, tokenSettings.renewalPeriodMs)
        return expireToken(request.hmac, after: period, by: principal, now: now)
    }

    public func expireDelegationToken(
        _ request: ExpireDelegationTokenRequest, by principal: Principal, now: WallTime
    ) -> ControllerResult<ExpireDelegationTokenResponse> {
        expireToken(request.hmac, after: request.expiryTimePeriodMs, by: principal, now: now)
    }

    public func removeExpiredTokens(now: WallTime) -> [MetadataRecord] {
        image.accounts.tokens.values.filter { $0.hasExpired(at: now) }.map(\.id).sorted().map {
            .account(.tokenRemoval(id: $0))
        }
    }

    /// A negative period removes the token.
    private func expireToken<Response: TokenExpiryResponse>(
        _ hmac: [UInt8], after periodMs: Int64, by principal: Principal, now: WallTime
    ) -> ControllerResult<Response> {
        func refuse(_ error: ErrorCode) -> ControllerResult<Response> {
            ControllerResult(reply: Response(error, expiryMs: 0))
        }
        guard tokenSettings.secretKey != nil else { return refuse(.delegationTokenAuthDisabled) }
        let fingerprint = DelegationToken.fingerprint(hmac: hmac)
        guard var token = image.accounts.tokens.first(where: { $0.value.fingerprint == fingerprint })?.value else {
            return refuse(.delegationTokenNotFound)
        }
        guard token.owner == principal || token.renewers.contains(principal) else {
            return refuse(.delegationTokenOwnerMismatch)
        }
        guard periodMs >= 0 else {
            return ControllerResult(
                records: [.account(.tokenRemoval(id: token.id))], reply: Response(.none, expiryMs: now.timestamp))
        }
        guard !token.hasExpired(at: now) else { return refuse(.delegationTokenExpired) }
        token.expire(after: periodMs, from: now)
        return ControllerResult(records: [.account(.token(token))], reply: Response(.none, expiryMs: token.expiryMs))
    }
}

extension CreateDelegationTokenResponse {
    public init(_ error: ErrorCode, owner: Principal, requester: Principal) {
        self.init(
            errorCode: error, principalType: owner.type.text, principalName: owner.name.text,
            tokenRequesterPrincipalType: requester.type.text, tokenRequesterPrincipalName: requester.name.text)
    }
}

/// The response to a request that moves the expiry of a delegation token.
public protocol TokenExpiryResponse: Sendable {
    init()
    var errorCode: ErrorCode { get set }
    var expiryTimestampMs: Int64 { get set }
}

extension TokenExpiryResponse {
    public init(_ error: ErrorCode, expiryMs: Int64) {
        self.init()
        errorCode = error
        expiryTimestampMs = expiryMs
    }
}

extension RenewDelegationTokenResponse: TokenExpiryResponse {}
extension ExpireDelegationTokenResponse: TokenExpiryResponse {}
