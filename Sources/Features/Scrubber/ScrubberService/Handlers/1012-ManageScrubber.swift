import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// ManageScrubber, version 0: Martlet's own API for the state of one broker's scrubber. It needs the permission to describe
/// the cluster. A verification keeps the disks busy, and needs the permission to alter the cluster.
enum ManageScrubberHandler {
    static func handle(_ context: RequestContext, service: ScrubberService) throws {
        let request = try context.decode(ManageScrubberRequest.self)
        let verifies = request.verificationId != .zero
        if let denial = context.denial(of: verifies ? .alter : .describe, on: .cluster) {
            return context.respond(ManageScrubberResponse(denial))
        }
        let respond: (ManageScrubberResponse) -> Void = context.respondLater()
        service.callScrubber { scrubber, reply in
            if verifies { scrubber.verify(request, completion: reply) } else { scrubber.describe(completion: reply) }
        } completion: { (whole: ManageScrubberResponse) in
            let isVisible = context.access.visibility(of: .topic)
            var response = whole
            // The kind stays, so that damage in a hidden topic does not pass for none.
            response.findings = whole.findings.map { isVisible($0.topic) ? $0 : .init(kind: $0.kind) }
            respond(response)
        }
    }
}
