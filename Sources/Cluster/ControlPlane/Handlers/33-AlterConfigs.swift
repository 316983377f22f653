import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol

/// AlterConfigs, versions 0 to 2. Version 2 added flexible encoding. Settings that the request does not name go back to
/// their defaults.
enum AlterConfigsHandler {
    static func handle(_ context: RequestContext) throws {
        var body = try context.decode(AlterConfigsRequest.self, maximumElements: RequestLimits.settings)
        guard body.resources.count <= context.limits.alteredResources else { throw DecodeError.tooManyElements }
        let refused: [AlterConfigsResponse.AlterConfigsResourceResponse]? = context.screen(&body.resources) {
            controller, rows in
            var stored = AlterConfigsRequest()
            stored.resources = rows
            return controller.alterConfigs(stored).records
        }
        guard let refused else { return }
        context.decide { [body, user = context.actingUser] controller, _ in
            controller.alterConfigs(body, from: user)
        } amend: { [session = context.session] response in
            for row in response.responses {
                let refusal = RefusedWrite(settingsOf: row.resourceType, error: row.errorCode)
                if let refusal { session.report(refusal) }
            }
            response.responses += refused
        }
    }
}
