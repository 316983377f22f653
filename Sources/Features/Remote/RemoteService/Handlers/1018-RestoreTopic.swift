import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRemoteStorage
import MartletRuntime

/// RestoreTopic, version 0: Martlet's own API for `martlet remote restore --topic`.
///
/// Every action needs Alter on the cluster. A restore under another name shows records to other users, and a plan names groups.
enum RestoreTopicHandler {
    private typealias Respond = (RestoreTopicResponse) -> Void

    static func handle(_ context: RequestContext, service: RemoteStorageService) throws {
        let request = try context.decode(RestoreTopicRequest.self)
        if let denial = context.denial(of: .alter, on: .cluster) {
            return context.respond(RestoreTopicResponse(denial))
        }
        switch TopicRestoreAction(rawValue: request.action) {
        case .plan: restore(request, isDryRun: true, context: context, service: service)
        case .begin: restore(request, isDryRun: false, context: context, service: service)
        case .describe: describe(request.topicId, context: context, service: service)
        case nil:
            context.respond(
                RestoreTopicResponse(ControllerError(.invalidRequest, "This broker does not know that command.")))
        }
    }

    private static func restore(
        _ request: RestoreTopicRequest, isDryRun: Bool, context: RequestContext, service: RemoteStorageService
    ) {
        if let refusal = refusal(of: request, context: context, service: service) {
            return context.respond(RestoreTopicResponse(refusal))
        }
        let respond: Respond = context.respondLater()
        let auditor = context.auditor
        service.callWorker { worker, reply in
            worker.topicRestores.prepare(request, isDryRun: isDryRun, completion: reply)
        } completion: { (result: Result<TopicRestores.Preparation, RemoteError>?) in
            switch result {
            case .success(.planned(let plan, let pin)):
                service.controllerChannel.decide(auditor: auditor) { controller, generator in
                    controller.beginRestore(plan, pin: pin, using: &generator)
                } completion: { response in
                    respond(
                        response
                            ?? RestoreTopicResponse(ControllerError(.kafkaStorageError, "The change cannot be stored."))
                    )
                }
            case .success(.begun(let topicID, let point)):
                respond(RestoreTopicResponse(topicId: topicID, point: point))
            case .failure(let error):
                respond(RestoreTopicResponse(ControllerError(.invalidRequest, "\(error)")))
            case nil:
                respond(RestoreTopicResponse(ControllerError(.notController, "The broker is stopping.")))
            }
        }
    }

    private static func refusal(of request: RestoreTopicRequest, context: RequestContext, service: RemoteStorageService)
        -> ControllerError?
    {
        guard service.setup != nil else { return ControllerError(.invalidConfig, "martlet.remote.url is not set.") }
        guard context.view.image.formatLevel.hasTopicRestores else {
            let advice = "Upgrade all brokers, and run 'martlet cluster set-features \(FormatLevel.feature.name)=6'."
            return ControllerError(.policyViolation, "Restoring a topic needs format level 6. \(advice)")
        }
        for name in [request.topic, request.newName] {
            if let problem = TopicName.problem(with: name) { return ControllerError(.invalidTopicException, problem) }
            if TopicName.isAlwaysBackedUp(name) {
                return ControllerError(.invalidTopicException, "\(name) is restored only with the whole cluster.")
            }
        }
        guard request.point.isEmpty || PointName(request.point) != nil else {
            return ControllerError(.invalidRequest, "That is no name of a restore point.")
        }
        return ClientsView(context).controller == context.view.nodeID ? nil : ControllerError(.notController, nil)
    }

    private static func describe(_ topicID: UUID, context: RequestContext, service: RemoteStorageService) {
        guard let topic = context.view.image.topics[topicID] else {
            return context.respond(
                RestoreTopicResponse(ControllerError(.unknownTopicId, "The topic has been deleted.")))
        }
        let respond: Respond = context.respondLater()
        service.describeRestore(of: topic) { respond(RestoreTopicResponse(topicId: topicID, progress: $0)) }
    }
}
