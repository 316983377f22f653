import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletMetadata
import MartletQuotas
import MartletRuntime

/// Measures what the requests of one connection use of their client's quotas.
struct ClientUsage {
    /// The times of the last request that was served. While that request is busy no other is served.
    var times = RequestTimes(arrived: .distantFuture, served: .distantFuture)
    /// Measures the last request that was served; nil if no quota applies to its client.
    private(set) var meter: RequestMeter?
    /// The quotas of the client ID in the last request.
    private var limits: ClientLimits?
    /// The client's library and its version, as sent in ApiVersions; nil if the client has not sent them.
    var software: ClientSoftware?
    var activity = ClientActivity()

    /// Begins to measure a request if a quota applies to its client.
    ///
    /// - Parameter access: has the client's user, who is looked up only if there are quotas.
    mutating func begin(_ head: RequestHead, bytes: Int, access: Access, quotas: ShardQuotas) {
        activity.began(head, bytes: bytes)
        guard quotas.isEnabled else {
            meter = nil
            return
        }
        let clientID = Name(head.clientID)
        if limits?.version != quotas.version || limits?.clientID != clientID {
            limits = quotas.limits(of: clientID, user: access.login.principal.name)
        }
        guard let limits, !limits.areNone else {
            meter = nil
            return
        }
        meter = RequestMeter(limits, requestBytes: bytes)
    }

    /// Forgets the quotas, because the connection has another user now.
    mutating func forgetLimits() {
        limits = nil
        meter = nil
    }

    /// Exempts the present request from all quotas.
    mutating func exempt() { meter = nil }

    /// Resumes measuring the time, because the shard works on the request again.
    mutating func resumeTiming() { meter?.resumeTiming() }

    /// Stops measuring the time, because the request waits for something, or is done.
    mutating func pauseTiming() { meter?.pauseTiming() }

    /// The size of the request that is measured, with its header; 0 if none is.
    var requestBytes: Int { meter?.requestBytes ?? 0 }

    /// The quota for the bytes that the client fetches; nil if there is none.
    var fetchQuota: ClientQuota? { meter?.limits.fetch }

    /// Counts a produce request. Called as soon as its batches are appended, before they are durable, so that a client
    /// that has to pause is not read in the meantime.
    ///
    /// - Parameter bytes: `requestBytes`, or 0 if they were counted with an earlier part of the request.
    mutating func countProduce(_ pending: PendingProduce, bytes: Int, quotas: ShardQuotas) -> Throttle {
        var throttle = Throttle()
        // Kafka exempts requests without a response from the quota of time, but it validates no schemas.
        if pending.acks != 0 || pending.traits.contains(.validated) { countTime(into: &throttle, quotas: quotas) }
        if let quota = meter?.limits.produce {
            let pauseMs = quotas.record(Double(bytes), of: quota)
            throttle.consider(quota.key, ms: pauseMs)
        }
        return throttle
    }

    /// Counts the records that a fetch is about to return. If the result is a pause, the records must not be sent, and
    /// they are not counted.
    mutating func countFetch(bytes: Int, quotas: ShardQuotas) -> Throttle {
        var throttle = Throttle()
        countTime(into: &throttle, quotas: quotas)
        if let quota = meter?.limits.fetch {
            let pauseMs = quotas.record(Double(bytes), of: quota)
            throttle.consider(quota.key, ms: pauseMs)
            if throttle.ms > 0 { _ = quotas.record(-Double(bytes), of: quota) }
        }
        return throttle
    }

    /// Counts the time that the shard has worked on the request, and adds the pause that follows from it to `throttle`.
    mutating func countTime(into throttle: inout Throttle, quotas: ShardQuotas) {
        meter?.pauseTiming()
        guard let meter, let quota = meter.limits.request else { return }
        let pauseMs = quotas.record(percentSeconds: meter.percentSeconds, of: quota)
        throttle.consider(quota.key, ms: pauseMs)
    }
}
