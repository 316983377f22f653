import Admin
import BrokerCore
import Bytes
import HTTPServer
import KafkaClientCore
import KafkaConnections
import KafkaMessages
import MartletConfiguration
import Metadata
import Mirroring
import Runtime
import ServerAdmin
import TextFormats

enum ClusterEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(.get, "/cluster", .administration, overview),
            Endpoint(.get, "/findings", takes: listParameters, findings),
            Endpoint(.get, "/brokers/{broker}/settings", takes: listParameters, brokerSettings),
            Endpoint(.get, "/clients", takes: listParameters + ["topic", "internal"], clients),
            Endpoint(.get, "/transactions", takes: listParameters + ["open"], transactions),
            Endpoint(.post, "/transactions/{id}/abort", .administration, abortTransaction),
            Endpoint(.get, "/mirrors", takes: listParameters, mirrors),
            Endpoint(.post, "/mirrors/{mirror}/pause") { call, _ in
                call.admin.mirrors.send(
                    MirrorCommand(call["mirror"], becomes: .paused), doing: "pausing", completion: call.confirming())
            },
            Endpoint(.post, "/mirrors/{mirror}/resume") { call, _ in
                call.admin.mirrors.send(
                    MirrorCommand(resuming: call["mirror"]), doing: "resuming", completion: call.confirming())
            },
        ]
    }

    private static func overview(_ call: APICall, _: Parameters) {
        let respond = call.responding { (found: ClusterOverview) in
            var overview = found
            overview.brokers = found.brokers.map {
                RegisteredBroker(
                    id: $0.id, endpoint: call.addressForClients(of: NodeID($0.id)) ?? $0.endpoint, rack: $0.rack,
                    isFenced: $0.isFenced)
            }
            return overview.json
        }
        call.admin.usage.overview(completion: respond)
    }

    private static func findings(_ call: APICall, _ parameters: Parameters) throws {
        let listing = try Listing<Finding>(
            parameters, names: { [$0.code, $0.what] },
            keys: [
                "severity": { .number(Finding.Severity.allCases.firstIndex(of: $0.severity)) },
                "code": { .text($0.code) },
            ])
        var configuration = call.client.configuration
        configuration.callTimeout = .seconds(5)
        let examination = ClusterExamination(client: call.client, configuration: configuration)
        examination.start { [unowned examination] in
            var diagnosis = Diagnosis()
            diagnosis.examine(examination.facts)
            call.respond(HTTPResponse(listing.json(diagnosis.findings)))
        }
    }

    private static func brokerSettings(_ call: APICall, _ parameters: Parameters) throws {
        let found = call.then { (cluster: ClusterMetadata) in
            guard let id = Int32(call["broker"]), cluster.brokers[id] != nil else {
                throw Problem(.notFound, "no such broker is running")
            }
            try settings(of: .broker(id), call, parameters)
        }
        call.client.describeCluster(topics: [], completion: found)
    }

    static func settings(of owner: SettingsOwner, _ call: APICall, _ parameters: Parameters) throws {
        let listing = try Listing<DescribedSetting>(
            parameters, names: { [$0.name] },
            keys: ["name": { .text($0.name) }, "source": { .number($0.source.rawValue) }])
        let respond = call.responding { (settings: [DescribedSetting]) in listing.json(settings) }
        call.admin.settings.describe(of: [owner]) { respond($0[0]) }
    }

    private static func clients(_ call: APICall, _ parameters: Parameters) throws {
        let listing = try Listing<ClientSummary>(
            parameters,
            names: {
                [$0.connection.clientId, $0.connection.principal, $0.connection.host, $0.connection.software ?? ""]
            },
            keys: [
                "clientId": {
                    .text("\($0.connection.clientId) \($0.broker) \($0.connection.host) \($0.connection.port)")
                }, "principal": { .text($0.connection.principal) },
                "host": { .text($0.connection.host) }, "broker": { .number($0.broker) },
                "connected": { .number($0.connection.connectedMs) },
                "bytesInPerSecond": { .real($0.connection.rates.bytesIn) },
                "bytesOutPerSecond": { .real($0.connection.rates.bytesOut) },
            ])
        try call.admin.usage.clients(
            of: parameters.text("topic"), withInternal: parameters.flag("internal"),
            completion: call.responding { listing.json($0.items, problems: $0.problems) })
    }

    private static func transactions(_ call: APICall, _ parameters: Parameters) throws {
        let listing = try Listing<TransactionDescription>(
            parameters, names: { [$0.id, $0.clientId ?? ""] },
            keys: [
                "transactionalId": { .text($0.id) }, "state": { .text($0.state) },
                "openMs": { .number($0.age(now: call.nowMs)) },
            ])
        call.admin.transactions.describeAll(
            try parameters.flag("open") ? .open : .all,
            completion: call.responding { listing.json($0) { $0.json(now: call.nowMs) } })
    }

    private static func abortTransaction(_ call: APICall, _: Parameters) {
        let aborted = call.then { (outcome: AbortOutcome) in
            guard case .fenced = outcome else { throw Problem(.conflict, "the id has no ongoing transaction") }
            call.respond(.noContent)
        }
        call.admin.transactions.abort(call["id"], completion: aborted)
    }

    private static func mirrors(_ call: APICall, _ parameters: Parameters) throws {
        let listing = try Listing<MirrorStatus>(
            parameters, names: { [$0.name] },
            keys: ["name": { .text($0.name) }, "state": { .text($0.mirrorState.rawValue) }, "lag": { .number($0.lag) }])
        call.admin.mirrors.send(
            MirrorCommand(.describe, ""), doing: "listing mirrors", completion: call.responding { listing.json($0) })
    }
}

extension APICall {
    /// nil if clients use the listener for other brokers, as the console itself does.
    func addressForClients(of broker: NodeID) -> BrokerAddress? {
        let forBrokers = worker.context.configuration.replication.listener
        let endpoint = caller.image.brokers[broker]?.registration.endpoints.first { $0.listener != forBrokers }
        return endpoint.map { BrokerAddress(host: $0.host, port: $0.port) }
    }
}
