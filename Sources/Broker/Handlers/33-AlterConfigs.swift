import Authorization
import Controller
import KafkaProtocol
import KafkaProtocolMore
import Metadata

/// AlterConfigs, versions 0 to 2. Version 2 added flexible encoding. Settings that the request does not name go back to
/// their defaults.
enum AlterConfigsHandler {
    static func handle(_ context: RequestContext) throws {
        var body = try context.decode(AlterConfigsRequest.self, maximumElements: RequestLimits.settings)
        var refused = body.resources.removeRefused { row in
            context.denial(.alterConfigs, Resource(configured: row.resourceType, row.resourceName)).map { denial in
                AlterConfigsResponse.AlterConfigsResourceResponse(denial) {
                    ($0.resourceType, $0.resourceName) = (row.resourceType, row.resourceName)
                }
            }
        }
        let trial = TLSTrial.outcome(for: context, types: body.resources.map(\.resourceType)) { [body] controller in
            var stored = body
            stored.validateOnly = false
            return controller.alterConfigs(stored).records
        }
        guard let trial else { return }
        refused += body.resources.removeRefused { row in
            trial.refusal(of: row.resourceType, row.resourceName).map { refusal in
                AlterConfigsResponse.AlterConfigsResourceResponse(refusal) {
                    ($0.resourceType, $0.resourceName) = (row.resourceType, row.resourceName)
                }
            }
        }
        context.decide { [body] controller, _ in
            controller.alterConfigs(body)
        } amend: {
            $0.responses += refused
        }
    }
}
