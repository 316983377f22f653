import Authorization
import Bytes
import KafkaProtocol
import KafkaProtocolMore
import Metadata
import SchemaRegistry

/// Envelope, version 0. Kafka's brokers pass requests on to a controller in it (KIP-590). Martlet's pass requests of the schema
/// registry on to the leader of `_schemas-0`. As on Kafka's brokers, the API is not advertised, and any other envelope closes
/// the connection.
enum EnvelopeHandler {
    static func handle(_ context: RequestContext) throws {
        guard context.may(.clusterAction, .cluster) else { return context.session.close("only brokers send envelopes") }
        guard let request = RegistryRequest(encoded: try context.decode(EnvelopeRequest.self).requestData) else {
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
}
