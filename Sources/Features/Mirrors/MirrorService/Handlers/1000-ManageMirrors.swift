import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirrorController
import MartletMirroring

/// ManageMirrors, version 0: Martlet's own API for the commands of mirrors.
enum ManageMirrorsHandler {
    static func handle(_ context: RequestContext, mirrors: MirroringService) throws {
        // Only the action is read before the permission is checked. Decoding may take forty times the memory of the
        // request, and a user without the permission must not be able to cause that.
        var cursor = ByteCursor(UnsafeRawBufferPointer(context.request.body))
        guard let action = MirrorAction(rawValue: try cursor.int8()) else {
            let refusal = ControllerError(.invalidRequest, "This broker does not know that command.")
            context.respond(ManageMirrorsResponse(refusal))
            return
        }
        if let denial = context.denial(of: permission(for: action), on: .cluster) {
            context.respond(ManageMirrorsResponse(denial))
            return
        }
        let command = try decodeCommand(context, action: action)
        switch action {
        case .create, .alter, .delete, .promote, .recopy: changeMetadata(command, action: action, context: context)
        case .describe, .synchronize, .attend, .report, .storeOffsets, .storeSomeOffsets, .dryRun:
            mirrors.serve(command, completion: context.respondLater())
        }
    }

    /// Returns the operation on the cluster that an action needs.
    private static func permission(for action: MirrorAction) -> AclOperation {
        switch action {
        case .describe: .describe
        // A dry run stores nothing, but it makes the broker connect to any address.
        case .create, .alter, .delete, .promote, .recopy, .synchronize, .attend, .dryRun: .alter
        // Only brokers send these. Offsets are committed without a check of their groups' ACLs.
        case .report, .storeOffsets, .storeSomeOffsets: .clusterAction
        }
    }

    private static func decodeCommand(_ context: RequestContext, action: MirrorAction) throws -> MirrorCommand {
        let limits = context.limits
        guard action == .storeOffsets || action == .storeSomeOffsets else {
            return try context.decode(MirrorCommand.self, maximumElements: limits.topics, maximumBytes: nil)
        }
        // The last group of a request may have an offset, with its metadata, for every partition.
        return try context.decode(
            MirrorCommand.self, maximumElements: limits.topics + limits.partitions, maximumBytes: .max)
    }

    private static func changeMetadata(_ command: MirrorCommand, action: MirrorAction, context: RequestContext) {
        // The source's addresses and security are checked here. The controller refuses all other invalid settings.
        let current = action == .create ? [:] : context.image.mirrors.settings[command.name]
        if !command.settings.isEmpty, let current, let settings = try? command.applied(to: current) {
            do {
                _ = try settings.links()
            } catch {
                context.respond(ManageMirrorsResponse(ControllerError(.invalidConfig, error.description)))
                return
            }
        }
        let respond: (ManageMirrorsResponse) -> Void = context.respondLater()
        context.shard.controllerChannel.decide(auditor: context.auditor) { controller, _ in
            controller.changeMirror(command)
        } completion: { reply in
            if let reply {
                respond(ManageMirrorsResponse(reply))
            } else {
                respond(ManageMirrorsResponse(ControllerError(.kafkaStorageError, "The change cannot be stored.")))
            }
        }
    }
}
