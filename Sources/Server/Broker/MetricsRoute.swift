import MartletBrokerCore
import MartletConfiguration
import MartletHTTPServer
import MartletMetrics
import MartletRuntime

/// Serves `/metrics`, whose labels name topics, groups, clients and users.
///
/// A scraper without a login or a permission is refused, which Prometheus reports. With only a part of the series, its
/// alerts about the rest would go silent unnoticed.
///
/// A broker that is blocked, cut off, starting or stopping cannot check a login, and its metrics say why. So it serves
/// those that name nobody.
struct MetricsRoute: Sendable {
    /// It lists what may be shown, so that a new label is withheld.
    private static let withoutNames = ExpositionFilter(allowedLabels: [
        "broker", "commit", "delayedOperation", "error", "kind", "le", "listener", "logDirectory", "member",
        "networkProcessor", "operation", "outcome", "problem", "protocol", "quantile", "quota", "request", "result",
        "shard", "state", "symptom", "usage", "version",
    ])

    private let policy: HTTPLoginPolicy
    private let status: BrokerStatus
    private let firstShard: PublishedValue<Mailbox<ShardMessage>>

    init(
        _ configuration: BrokerConfiguration, status: BrokerStatus, firstShard: PublishedValue<Mailbox<ShardMessage>>
    ) {
        policy = HTTPLoginPolicy(configuration, for: .metrics)
        self.status = status
        self.firstShard = firstShard
    }

    func serve(_ request: HTTPRequest, responder: HTTPResponder) {
        do throws(HTTPRefusal) {
            try policy.checkBeforeLogin(request)
        } catch {
            return respond(after: .refused(error), to: responder)
        }
        guard policy.isSecured else { return respond(after: .allowed, to: responder) }
        let isBlocked = status.health.shardStall(at: .current()) >= MetricsGatherer.longestTick
        guard status.phase == .running, !isBlocked, let shard = firstShard.current else {
            return respond(after: .undecided, to: responder)
        }
        shard.post(
            .call { shard in
                shard.context.service(MetricsAccessService.self).decide(on: request, under: policy) { decision in
                    respond(after: decision, to: responder)
                }
            })
    }

    private func respond(after decision: MetricsAccessService.Decision, to responder: HTTPResponder) {
        switch decision {
        case .allowed: sendMetrics(to: responder) { $0 }
        case .undecided: sendMetrics(to: responder) { Self.withholdingNames($0) }
        case .refused(let refusal):
            var response = HTTPResponse.text(refusal.reason + "\n", status: refusal.status)
            // With Basic a browser would remember the password, and send it to the HTTP API on the same port.
            if refusal.status == .unauthorized { response.headers.add("WWW-Authenticate", "Bearer realm=\"Martlet\"") }
            responder.respond(response)
        }
    }

    private func sendMetrics(to responder: HTTPResponder, selecting select: @escaping @Sendable ([UInt8]) -> [UInt8]) {
        guard let metrics = status.metrics else {
            responder.respond(.text("The broker is starting.\n", status: .serviceUnavailable))
            return
        }
        let isReserved = responder.reserveUsualMemoryOrRefuse()
        guard isReserved else { return }
        metrics { outcome in
            switch outcome {
            case .success(let text):
                responder.respond(HTTPResponse(.ok, contentType: ExpositionWriter.contentType, .bytes(select(text))))
            case .failure(let error): responder.respond(.text(error.reason + "\n", status: .serviceUnavailable))
            }
        }
    }

    private static func withholdingNames(_ text: [UInt8]) -> [UInt8] {
        var writer = ExpositionWriter()
        writer.begin(
            "martlet_metrics_names_withheld", .gauge,
            "1 while the broker cannot check logins, and leaves out the series of topics, groups, clients and users.")
        writer.sample(1)
        return withoutNames.apply(to: text) + writer.bytes
    }
}
