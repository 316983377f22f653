import Bytes
import KafkaProtocol
import Metadata
import Quotas
import Runtime

/// Measures what the requests of one connection use of their client's quotas.
struct ClientUsage {
    /// The times of the last request that was served. While that request is busy no other is served.
    var times = RequestTimes(arrived: .distantFuture, served: .distantFuture)
    /// Measures the last request that was served; nil if no quota applies to its client.
    private(set) var meter: RequestMeter?
    /// The quotas of the client ID in the last request.
    private var limits: ClientLimits?
    /// The client's library and its version, as sent in ApiVersions; nil if the client has not sent them.
    var software: String?
    var activity = ClientActivity()

    /// Begins to measure a request if a quota applies to its client.
    mutating func begin(_ head: RequestHead, bytes: Int, _ principal: Principal, _ quotas: ShardQuotas) {
        activity.began(head, bytes: bytes)
        guard quotas.isEnabled else {
            meter = nil
            return
        }
        let clientID = Name(head.clientID)
        if limits?.version != quotas.version || limits?.clientID != clientID {
            limits = quotas.limits(of: clientID, user: principal.name)
        }
        meter = limits.flatMap { $0.areNone ? nil : RequestMeter($0, requestBytes: bytes) }
    }

    /// The connection has another user now.
    mutating func forgetLimits() { (limits, meter) = (nil, nil) }

    /// No quota applies to the present request.
    mutating func exempt() { meter = nil }

    /// The shard works on the request again.
    mutating func run() { meter?.run() }

    /// The request waits for something, or is done.
    mutating func rest() { meter?.rest() }

    /// The quota for the bytes that the client fetches; nil if there is none.
    var fetchQuota: ClientQuota? { meter?.limits.fetch }

    /// Counts a produce request. Called as soon as its batches are appended, before they are durable, so that a client
    /// that has to pause is not read in the meantime.
    ///
    /// - Parameter withBytes: false if they were counted with an earlier part of the request.
    mutating func countProduce(withTime: Bool, withBytes: Bool, _ quotas: ShardQuotas) -> Throttle {
        var throttle = Throttle()
        if withTime { countTime(&throttle, quotas) }
        if let meter, let quota = meter.limits.produce {
            throttle.consider(quota.key, ms: quotas.record(Double(withBytes ? meter.requestBytes : 0), of: quota))
        }
        return throttle
    }

    /// Counts the records that a fetch is about to return. If the result is a pause, the records must not be sent, and
    /// they are not counted.
    mutating func countFetch(bytes: Int, _ quotas: ShardQuotas) -> Throttle {
        var throttle = Throttle()
        countTime(&throttle, quotas)
        if let quota = meter?.limits.fetch {
            throttle.consider(quota.key, ms: quotas.record(Double(bytes), of: quota))
            if throttle.ms > 0 { _ = quotas.record(-Double(bytes), of: quota) }
        }
        return throttle
    }

    /// Counts the time that the shard has worked on the request, and adds the pause that follows from it to `throttle`.
    mutating func countTime(_ throttle: inout Throttle, _ quotas: ShardQuotas) {
        meter?.rest()
        guard let meter, let quota = meter.limits.request else { return }
        throttle.consider(quota.key, ms: quotas.record(percentSeconds: meter.percentSeconds, of: quota))
    }
}
