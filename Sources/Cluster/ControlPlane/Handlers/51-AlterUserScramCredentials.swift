import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// AlterUserScramCredentials, version 0.
enum AlterUserScramCredentialsHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(AlterUserScramCredentialsRequest.self, maximumElements: RequestLimits.users)
        if let denial = context.denial(of: .alter, on: .cluster) {
            let names = body.deletions.map(\.name) + body.upsertions.map(\.name) + body.retirements
            let users = Set(names.map { Name($0) })
            var response = AlterUserScramCredentialsResponse()
            response.results = users.sorted().map { user in .init(denial) { $0.user = user.text } }
            return context.respond(response)
        }
        context.decide { controller, random in controller.alterUserScramCredentials(body, using: &random) }
    }
}
