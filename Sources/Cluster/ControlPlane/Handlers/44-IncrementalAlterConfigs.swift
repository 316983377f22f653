import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata

/// IncrementalAlterConfigs, versions 0 and 1. Version 1 added flexible encoding. Changed levels of loggers last until
/// the process ends.
///
/// A broker that is alone accepts `martlet.metadata.store`, by itself: it moves its metadata there, and becomes the first broker
/// of a cluster. If the last broker of a cluster is to delete this setting, it moves its metadata back, and is alone.
/// `martlet.metadata.recover=true` is no setting, but has the broker store its metadata in an etcd that has lost it.
enum IncrementalAlterConfigsHandler {
    static func handle(_ context: RequestContext) throws {
        var body = try context.decode(IncrementalAlterConfigsRequest.self, maximumElements: RequestLimits.settings)
        guard body.resources.count <= context.limits.alteredResources else { throw DecodeError.tooManyElements }
        let refused: [IncrementalAlterConfigsResponse.AlterConfigsResourceResponse]? = context.screen(&body.resources) {
            controller, rows in
            var stored = IncrementalAlterConfigsRequest()
            stored.resources = rows
            return controller.incrementalAlterConfigs(stored, loggers: { _ in }).records
        }
        guard let refused else { return }
        let controllerChannel = context.shard.controllerChannel
        if refused.isEmpty, let change = onlyChange(of: BrokerSetting.metadataStore.name, body, context) {
            let store = change.operation == .set ? change.value : nil
            return perform(changeOf: change.name, body: body, context: context) { isDryRun, completion in
                controllerChannel.moveMetadata(to: store, isDryRun: isDryRun, completion: completion)
            }
        }
        if refused.isEmpty, let change = onlyChange(of: BrokerKeys.metadataRecovery, body, context),
            change.value == "true"
        {
            return perform(changeOf: change.name, body: body, context: context) { isDryRun, completion in
                controllerChannel.recoverMetadata(isDryRun: isDryRun, completion: completion)
            }
        }
        let auditor = context.auditor
        let loggerChanges = changesOfLoggers(in: body)
        context.decide(announcing: loggerChanges) { [body, user = context.actingUser] controller, _ in
            controller.incrementalAlterConfigs(body, from: user) { changes throws(ControllerError) in
                try BrokerLoggers(.shared).alter(changes, validateOnly: body.validateOnly)
            }
        } amend: { [session = context.session] response in
            for row in response.responses {
                let refusal = RefusedWrite(settingsOf: row.resourceType, error: row.errorCode)
                if let refusal { session.report(refusal) }
            }
            let loggers = ConfigurationResource.brokerLoggerType
            if response.responses.contains(where: { $0.resourceType == loggers && $0.errorCode == .none }) {
                auditor.report(loggerChanges, isConfirmed: true)
            }
            response.responses += refused
        }
    }

    /// The levels of loggers are not in the metadata, whose changes are audited by their records.
    private static func changesOfLoggers(in body: IncrementalAlterConfigsRequest) -> [String] {
        guard !body.validateOnly else { return [] }
        let loggers = ConfigurationResource.brokerLoggerType
        return body.resources.filter { $0.resourceType == loggers }.flatMap(\.configs).map {
            "set logger \($0.name) to \($0.value ?? "its default")"
        }
    }

    /// The change of a setting of this broker, if the request has no other one.
    private static func onlyChange(
        of name: String, _ body: IncrementalAlterConfigsRequest, _ context: RequestContext
    ) -> IncrementalAlterConfigsRequest.AlterableConfig? {
        guard body.resources.count == 1, let resource = body.resources.first, resource.configs.count == 1,
            let change = resource.configs.first, change.name == name,
            change.operation == .set && change.value != nil || change.operation == .delete,
            resource.resourceType == ConfigurationResource.Kind.broker.rawValue,
            Int32(resource.resourceName).map({ NodeID($0) }) == context.view.nodeID
        else { return nil }
        return change
    }

    /// Audits and runs an operation on the store of the metadata, and responds with its outcome.
    private static func perform(
        changeOf key: String, body: IncrementalAlterConfigsRequest, context: RequestContext,
        operation: @escaping (_ isDryRun: Bool, _ completion: @escaping (ControllerError?) -> Void) -> Void
    ) {
        let respond: (IncrementalAlterConfigsResponse) -> Void = context.respondLater()
        let auditor = context.auditor
        let changes = body.validateOnly ? [] : ["change \(key)"]
        auditor.announce(changes) {
            operation(body.validateOnly) { error in
                auditor.report(changes, isConfirmed: error == nil)
                var response = IncrementalAlterConfigsResponse()
                response.responses = body.resources.map { .init(error, for: $0) }
                respond(response)
            }
        }
    }
}
