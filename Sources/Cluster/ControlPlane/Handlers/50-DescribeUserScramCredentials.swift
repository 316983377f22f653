import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletSASL

/// DescribeUserScramCredentials, version 0. A request without users requests all.
enum DescribeUserScramCredentialsHandler {
    private typealias Response = DescribeUserScramCredentialsResponse

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DescribeUserScramCredentialsRequest.self, maximumElements: RequestLimits.users)
        let named = (body.users ?? []).map { Name($0.name) }
        if let denial = context.denial(of: .describe, on: .cluster) {
            return context.respond(Response(denial) { $0.results = named.map { _ in .init(denial) } })
        }
        var response = Response()
        let users = context.image.accounts.users
        let counts = Dictionary((named.isEmpty ? users.keys : named).map { ($0, 1) }, uniquingKeysWith: +)
        response.results = counts.sorted { $0.key < $1.key }.map { user, count in
            guard count == 1 else {
                return row(
                    user: user, error: .duplicateResource,
                    message: "Cannot describe SCRAM credentials for the same user twice in a single request: \(user)")
            }
            guard let credentials = users[user] else {
                return row(
                    user: user, error: .resourceNotFound,
                    message: "Attempt to describe a user credential that does not exist: \(user)")
            }
            var row = row(user: user, error: .none, message: "")
            row.credentialInfos = ScramMechanism.allCases.compactMap { credentials[$0] }.map { credential in
                Response.CredentialInfo(
                    mechanism: credential.mechanism.rawValue, iterations: credential.salting.iterations)
            }
            return row
        }
        context.respond(response)
    }

    private static func row(user: Name, error: ErrorCode, message: String?)
        -> Response.DescribeUserScramCredentialsResult
    {
        .init(ControllerError(error, message)) { $0.user = user.text }
    }
}
