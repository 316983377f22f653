import Authorization
import BrokerCore
import Bytes
import Controller
import KafkaMessages
import KafkaProtocol
import Metadata
import Mirroring
import RegistryService

/// Envelope, version 0. Kafka's brokers pass requests on to a controller in it (KIP-590). Martlet's pass requests of the schema
/// registry on to the leader of `_schemas-0`, and it carries the commands for mirrors. As on Kafka's brokers, the API is not advertised, and any other envelope closes
/// the connection.
enum EnvelopeHandler {
    static func handle(_ context: RequestContext, _ mirrors: MirrorManager) throws {
        // Both paths check the right first, because decoding may take forty times the memory of the request.
        if let number = try mirrorAction(in: context.request.body) { return try serveMirror(number, context, mirrors) }
        try ForwardedRequestHandler.handle(context, mirrors.schemas)
    }

    /// Reads no more of an `EnvelopeRequest` than `mirror?.action`, and allocates nothing.
    private static func mirrorAction(in body: UnsafeMutableRawBufferPointer) throws(DecodeError) -> Int8? {
        var cursor = ByteCursor(UnsafeRawBufferPointer(body))
        for _ in 0..<3 { try cursor.skip(try cursor.bytesLength(compact: true) ?? 0) }
        var (action, isFirst): (Int8?, Bool) = (nil, true)
        try cursor.taggedFields { (tag, field) throws(DecodeError) in
            guard tag == 10_000 else { return false }
            // Otherwise the command that is decoded could be another one.
            guard exchange(&isFirst, with: false) else { throw .invalidTaggedField }
            if try field.int8() >= 0 { action = try field.int8() }
            try field.skip(field.remaining)
            return true
        }
        return action
    }

    private static func serveMirror(_ number: Int8, _ context: RequestContext, _ mirrors: MirrorManager) throws {
        guard let action = MirrorAction(rawValue: number) else {
            return context.respond(
                EnvelopeResponse(ControllerError(.invalidRequest, "This broker does not know that command.")))
        }
        let operation: AclOperation =
            switch action {
            case .describe: .describe
            case .create, .alter, .delete, .promote, .recopy, .synchronize, .attend, .dryRun: .alter
            case .report, .storeOffsets: .clusterAction
            }
        if let denial = context.denial(operation, .cluster) { return context.respond(EnvelopeResponse(denial)) }
        // Brokers send the offsets of all groups at once; each takes at least 16 bytes.
        let hasOffsets = action == .storeOffsets
        let body = try context.decode(
            EnvelopeRequest.self, maximumElements: hasOffsets ? context.request.body.count / 16 : context.limits.topics,
            maximumBytes: hasOffsets ? .max : nil)
        guard let command = body.mirror else { throw DecodeError.unexpectedNull }
        switch action {
        case .create, .alter, .delete, .promote, .recopy: change(command, action, context)
        case .describe, .synchronize, .attend, .report, .storeOffsets, .dryRun:
            mirrors.serve(command, then: context.respondLater())
        }
    }

    private static func change(_ command: MirrorCommand, _ action: MirrorAction, _ context: RequestContext) {
        let present = action == .create ? [:] : context.image.mirrors.settings[command.name]
        if !command.settings.isEmpty, let present, let settings = try? command.applied(to: present) {
            do { _ = try settings.links() } catch {
                return context.respond(EnvelopeResponse(ControllerError(.invalidConfig, error.description)))
            }
        }
        let respond: (EnvelopeResponse) -> Void = context.respondLater()
        let audit = context.access.changeAuditor(context.request.key, request: context.request.number)
        context.shard.proposals.decide { controller, _ in
            controller.changeMirror(command)
        } then: { refusal, change in
            audit({ change.auditTexts }, change.isConfirmed)
            respond(EnvelopeResponse(refusal ?? ControllerError(.kafkaStorageError, "The change cannot be stored.")))
        }
    }
}
