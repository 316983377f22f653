import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaProtocol
import MartletMetadata
import MartletQuotas
import MartletRuntime

extension RequestContext {
    /// Submits a change to the controller, and responds when every shard has applied the change.
    ///
    /// - Parameters:
    ///   - otherChanges: what the decision changes outside of the metadata, for the audit.
    ///   - amend: adds the rows that were refused before the decision.
    func decide<Response: ChangeResponse>(
        announcing otherChanges: [String] = [],
        _ decision: @escaping @Sendable (Controller, inout ProcessRandomNumberGenerator) -> ControllerResult<Response>,
        amend: @escaping (inout Response) -> Void = { _ in }
    ) {
        decide(
            within: nil, announcing: otherChanges, { controller, random, _ in decision(controller, &random) },
            amend: amend)
    }

    /// The same for a change that creates or removes partitions.
    ///
    /// - Parameters:
    ///   - limit: the quota on such changes; nil if there is none.
    ///   - decision: before it creates or removes partitions, it asks its last argument whether the quota permits that
    ///     number.
    func decide<Response: ChangeResponse>(
        within limit: MutationLimit?, announcing otherChanges: [String] = [],
        _ decision:
            @escaping @Sendable (Controller, inout ProcessRandomNumberGenerator, (Int) -> Bool) ->
            ControllerResult<Response>,
        amend: @escaping (inout Response) -> Void = { _ in }
    ) {
        let session = session
        let reply = reply
        session.beginBusy()
        let auditor = auditor
        auditor.announce(otherChanges) { [channel = shard.controllerChannel] in
            channel.decide(within: limit, auditor: auditor, decision) { response in
                var response = response
                amend(&response)
                var throttle = Throttle()
                if let limit { throttle.consider(limit.quota.key, ms: Int64(response.throttleTimeMs)) }
                session.respond(to: reply, with: response, throttle: throttle)
                session.finishBusy()
            }
        }
    }
}
