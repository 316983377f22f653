import MartletBrokerCore
import MartletBytes
import MartletClientTelemetry
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

/// GetTelemetrySubscriptions, version 0. As in Kafka, it needs no permission. It stores nothing, so it may come early.
enum GetTelemetrySubscriptionsHandler {
    static func handle(_ context: RequestContext, service: TelemetryService) throws {
        let request = try context.decode(GetTelemetrySubscriptionsRequest.self)
        var random = ProcessRandomNumberGenerator()
        let id = request.clientInstanceId.isZero ? UUID.random(using: &random) : request.clientInstanceId
        let assignment = service.assign(to: ClientInstance(id: id, of: context), on: context.session)
        context.respond(
            GetTelemetrySubscriptionsResponse(
                clientInstanceId: id, subscriptionId: assignment.id, acceptedCompressionTypes: PushedMetrics.codecs,
                pushIntervalMs: Int32(clamping: assignment.intervalMs),
                telemetryMaxBytes: Int32(clamping: service.maximumBytes), deltaTemporality: true,
                requestedMetrics: assignment.prefixes))
    }
}
