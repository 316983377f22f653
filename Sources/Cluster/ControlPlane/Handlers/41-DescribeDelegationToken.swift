import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// DescribeDelegationToken, versions 1 to 3. Version 2 added flexible encoding; 3 the requester. The response has the
/// HMACs, so a principal that may describe a token can log in with it.
enum DescribeDelegationTokenHandler {
    private typealias Response = DescribeDelegationTokenResponse

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DescribeDelegationTokenRequest.self, maximumElements: RequestLimits.settings)
        var response = Response()
        if !context.session.identity.login.mayManageTokens {
            response.errorCode = .delegationTokenRequestNotAllowed
        } else if let key = context.view.configurationAtStart.sasl.delegationTokens.secretKey {
            let named = body.owners.map {
                Set($0.map { Principal(type: Name($0.principalType), name: Name($0.principalName)) })
            }
            response.tokens = context.image.accounts.tokens.values
                .filter { named?.isDisjoint(with: $0.principals) != true && isVisible($0, context) }
                .sorted { $0.id < $1.id }.compactMap { row($0, secretKey: key, version: context.version) }
        } else {
            response.errorCode = .delegationTokenAuthDisabled
        }
        context.respond(response)
    }

    /// Also while the rules are only observed, since the token would outlast that.
    private static func isVisible(_ token: DelegationToken, _ context: RequestContext) -> Bool {
        token.principals.contains(context.principal)
            || context.access.has(.describe, on: .delegationToken(token.id.text))
            || context.access.has(.describeTokens, on: .user(token.owner.description))
    }

    private static func row(_ token: DelegationToken, secretKey: [UInt8], version: Int16) -> Response
        .DescribedDelegationToken?
    {
        guard let hmac = token.hmac(secretKey: secretKey) else { return nil }
        var row = Response.DescribedDelegationToken(
            principalType: token.owner.type.text, principalName: token.owner.name.text, tokenId: token.id.text,
            hmac: hmac)
        if version >= 3 {
            row.tokenRequesterPrincipalType = token.requester.type.text
            row.tokenRequesterPrincipalName = token.requester.name.text
        }
        row.issueTimestamp = token.issuedMs
        row.expiryTimestamp = token.expiryMs
        row.maxTimestamp = token.latestExpiryMs
        row.renewers = token.renewers.map { principal in
            Response.DescribedDelegationTokenRenewer(
                principalType: principal.type.text, principalName: principal.name.text)
        }
        return row
    }
}
