import MartletBrokerCore
import MartletBytes
import MartletClientTelemetry
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

/// PushTelemetry, version 0. As in Kafka, it needs no permission: a client can push only what a subscription requests.
enum PushTelemetryHandler {
    private typealias Push = Result<PushedMetrics, PushRefusal>

    /// How long a push may wait for a worker thread. The connection's other requests wait with it.
    private static let timeout = Interval.seconds(1)

    static func handle(_ context: RequestContext, service: TelemetryService) throws {
        let request = try context.decode(
            PushTelemetryRequest.self, maximumBytes: context.limits.bytes + service.maximumBytes)
        guard !request.clientInstanceId.isZero else {
            return context.respond(PushTelemetryResponse(errorCode: .invalidRequest))
        }
        let client = ClientInstance(id: request.clientInstanceId, of: context)
        let assignment = service.assign(to: client, on: context.session)
        if let error = admit(request, assignment: assignment, context: context, service: service) {
            return context.respond(PushTelemetryResponse(errorCode: error))
        }
        guard !assignment.prefixes.isEmpty else { return context.respond(PushTelemetryResponse()) }

        let respond: (PushTelemetryResponse) -> Void = context.respondLater()
        read(request, assignment: assignment, maximumBytes: service.maximumBytes, context: context) { push in
            // Clients go on after this error. After most others they stop pushing for good.
            guard let push else { return respond(PushTelemetryResponse(errorCode: .throttlingQuotaExceeded)) }
            service.collectors.call(0) { (collector, reply: @escaping (ErrorCode) -> Void) in
                reply(collector.record(push, of: client, assignment: assignment))
            } completion: { error in
                respond(PushTelemetryResponse(errorCode: error))
            }
        }
    }

    /// Notes the push in its connection's history, or returns why it may not come now.
    private static func admit(
        _ request: PushTelemetryRequest, assignment: Assignment, context: RequestContext, service: TelemetryService
    ) -> ErrorCode? {
        guard request.subscriptionId == assignment.id else { return .unknownSubscriptionId }
        let session = context.session.identity.number
        let now = context.shard.loop.now
        let history = service.pushHistories[session]
        if let error = history?.refusal(ofPushFor: assignment, isTerminating: request.terminating, now: now) {
            return error
        }
        service.pushHistories[session] = PushHistory(
            assignment: assignment, isTerminating: request.terminating, time: now)
        return nil
    }

    /// Reads the push on a worker thread. `completion` gets nil if the user's turn has not come in time.
    private static func read(
        _ request: PushTelemetryRequest, assignment: Assignment, maximumBytes: Int, context: RequestContext,
        completion: @escaping (Push?) -> Void
    ) {
        let job = { @Sendable () -> (value: Push, time: Interval) in
            let start = Interval.threadCPUTime()
            let push = Push { () throws(PushRefusal) in
                try PushedMetrics(
                    request.metrics, codec: request.compressionType, assignment: assignment, maximumBytes: maximumBytes)
            }
            return (push, Interval.threadCPUTime() - start)
        }
        let user = BatchWorkers.User(context.principal, clientID: context.request.clientID)
        _ = context.shard.batches.workers.run(
            job, bytes: request.metrics.count, for: user, quota: context.requestQuota, within: timeout,
            completion: completion)
    }
}
