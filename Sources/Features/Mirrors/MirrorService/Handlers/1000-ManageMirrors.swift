import Authorization
import BrokerCore
import Bytes
import Controller
import KafkaMessages
import KafkaProtocol
import Metadata
import Mirroring

/// ManageMirrors, version 0: Martlet's own API for the commands of mirrors.
enum ManageMirrorsHandler {
    static func handle(_ context: RequestContext, _ mirrors: MirrorManager) throws {
        // Only the action is read before the right is checked, because decoding may take forty times the memory of the request.
        var cursor = ByteCursor(UnsafeRawBufferPointer(context.request.body))
        guard let action = MirrorAction(rawValue: try cursor.int8()) else {
            return context.respond(
                ManageMirrorsResponse(ControllerError(.invalidRequest, "This broker does not know that command.")))
        }
        let operation: AclOperation =
            switch action {
            case .describe: .describe
            case .create, .alter, .delete, .promote, .recopy, .synchronize, .attend, .dryRun: .alter
            case .report, .storeOffsets, .storeSomeOffsets: .clusterAction
            }
        if let denial = context.denial(operation, .cluster) { return context.respond(ManageMirrorsResponse(denial)) }
        // The last group of a request may have an offset, with its metadata, for every partition.
        let (hasOffsets, limits) = (action == .storeOffsets || action == .storeSomeOffsets, context.limits)
        let command = try context.decode(
            MirrorCommand.self, maximumElements: limits.topics + (hasOffsets ? limits.partitions : 0),
            maximumBytes: hasOffsets ? .max : nil)
        switch action {
        case .create, .alter, .delete, .promote, .recopy: change(command, action, context)
        case .describe, .synchronize, .attend, .report, .storeOffsets, .storeSomeOffsets, .dryRun:
            mirrors.serve(command, then: context.respondLater())
        }
    }

    private static func change(_ command: MirrorCommand, _ action: MirrorAction, _ context: RequestContext) {
        let present = action == .create ? [:] : context.image.mirrors.settings[command.name]
        if !command.settings.isEmpty, let present, let settings = try? command.applied(to: present) {
            do { _ = try settings.links() } catch {
                return context.respond(ManageMirrorsResponse(ControllerError(.invalidConfig, error.description)))
            }
        }
        let respond: (ManageMirrorsResponse) -> Void = context.respondLater()
        let audit = context.access.changeAuditor(context.request.key, request: context.request.number)
        context.shard.controllerChannel.decide { controller, _ in
            controller.changeMirror(command)
        } then: { refusal, change in
            audit({ change.auditTexts }, change.isConfirmed)
            respond(
                ManageMirrorsResponse(refusal ?? ControllerError(.kafkaStorageError, "The change cannot be stored.")))
        }
    }
}
