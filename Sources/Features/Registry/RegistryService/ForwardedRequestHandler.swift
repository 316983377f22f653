import Authorization
import BrokerCore
import KafkaMessages
import KafkaProtocol
import Metadata
import SchemaRegistry

/// Serves an Envelope in which another broker forwards a request of the registry to the leader of `_schemas-0`.
package enum ForwardedRequestHandler {
    /// - Throws: if the envelope or the request in it is malformed.
    package static func handle(_ context: RequestContext, _ schemas: SchemaManager) throws {
        // The right is checked first, because decoding may take forty times the memory of the request.
        guard context.may(.clusterAction, .cluster) else { return context.session.close("only brokers send envelopes") }
        let body = try context.decode(EnvelopeRequest.self, maximumElements: 0, maximumBytes: .max)
        guard let request = RegistryRequest(encoded: body.requestData) else {
            return context.session.close("an envelope holds no request of the schema registry")
        }
        let operation = try RegistryOperation(request)
        let respond: (EnvelopeResponse) -> Void = context.respondLater()
        schemas.serve(forwarded: operation) { served in
            var response = EnvelopeResponse()
            response.responseData = served?.encoded
            response.errorCode = (served == nil ? ErrorCode.notLeaderOrFollower : .none).rawValue
            respond(response)
        }
    }
}
