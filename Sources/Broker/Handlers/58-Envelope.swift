import Authorization
import Bytes
import Controller
import KafkaProtocol
import KafkaProtocolMore
import Metadata
import Mirroring
import SchemaRegistry

/// Envelope, version 0. Kafka's brokers pass requests on to a controller in it (KIP-590). Martlet's pass requests of the schema
/// registry on to the leader of `_schemas-0`, and it carries the commands for mirrors. As on Kafka's brokers, the API is not advertised, and any other envelope closes
/// the connection.
enum EnvelopeHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(EnvelopeRequest.self, maximumElements: 1_000_000)
        if let command = body.mirror { return serve(command, context) }
        guard context.may(.clusterAction, .cluster) else { return context.session.close("only brokers send envelopes") }
        guard let request = RegistryRequest(encoded: body.requestData) else {
            return context.session.close("an envelope holds no request of the schema registry")
        }
        let operation = try RegistryOperation(request)
        let answer: (EnvelopeResponse) -> Void = context.answerLater()
        context.desks.schemas.serve(forwarded: operation) { served in
            var response = EnvelopeResponse()
            response.responseData = served?.encoded
            response.errorCode = (served == nil ? ErrorCode.notLeaderOrFollower : .none).rawValue
            answer(response)
        }
    }

    private static func serve(_ command: MirrorCommand, _ context: RequestContext) {
        guard let action = MirrorAction(rawValue: command.action) else {
            return context.answer(
                EnvelopeResponse(ControllerError(.invalidRequest, "This broker does not know that command.")))
        }
        let operation: AclOperation =
            switch action {
            case .describe: .describe
            case .create, .alter, .delete, .promote, .recopy, .synchronize, .attend, .dryRun: .alter
            case .report, .storeOffsets: .clusterAction
            }
        if let denial = context.denial(operation, .cluster) { return context.answer(EnvelopeResponse(denial)) }
        switch action {
        case .create, .alter, .delete, .promote, .recopy: change(command, action, context)
        case .describe, .synchronize, .attend, .report, .storeOffsets, .dryRun:
            context.desks.mirrors.serve(command, then: context.answerLater())
        }
    }

    private static func change(_ command: MirrorCommand, _ action: MirrorAction, _ context: RequestContext) {
        let present = action == .create ? [:] : context.image.mirrors.settings[command.name]
        if !command.settings.isEmpty, let present, let settings = try? command.applied(to: present) {
            do { _ = try settings.links() } catch {
                return context.answer(EnvelopeResponse(ControllerError(.invalidConfig, error.description)))
            }
        }
        let answer: (EnvelopeResponse) -> Void = context.answerLater()
        let audit = context.access.changeAuditor(context.request.key, request: context.request.number)
        context.desks.proposals.decide { controller, _ in
            controller.changeMirror(command)
        } then: { refusal, change in
            audit({ change.auditTexts }, change.isConfirmed)
            answer(EnvelopeResponse(refusal ?? ControllerError(.kafkaStorageError, "The change cannot be stored.")))
        }
    }
}
