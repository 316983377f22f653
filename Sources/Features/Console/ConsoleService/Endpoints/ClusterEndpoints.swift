import MartletAdminCore
import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletHTTPServer
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletMetadata
import MartletMirroring
import MartletRuntime
import MartletServerAdmin
import MartletTextFormats

/// Brokers, findings, clients, transactions and mirrors.
enum ClusterEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(.get, path: "/cluster", handler: overview),
            Endpoint(.get, path: "/findings", parameters: listParameters, handler: findings),
            AttentionEndpoint.endpoint,
            BalancerEndpoint.endpoint,
            ScrubberEndpoint.endpoint,
            Endpoint(.get, path: "/brokers/{broker}/settings", parameters: listParameters, handler: brokerSettings),
            Endpoint(.get, path: "/clients", parameters: listParameters + ["topic", "internal"], handler: clients),
            Endpoint(.get, path: "/transactions", parameters: listParameters + ["open"], handler: transactions),
            Endpoint(.post, path: "/transactions/{id}/abort", handler: abortTransaction),
            Endpoint(.get, path: "/mirrors", parameters: listParameters, handler: mirrors),
            Endpoint(.post, path: "/mirrors/{mirror}/pause") { call, _ in
                call.admin.mirrors.send(
                    MirrorCommand(call[path: "mirror"], becomes: .paused), doing: "pausing",
                    completion: call.respondingNoContent())
            },
            Endpoint(.post, path: "/mirrors/{mirror}/resume") { call, _ in
                call.admin.mirrors.send(
                    MirrorCommand(resuming: call[path: "mirror"]), doing: "resuming",
                    completion: call.respondingNoContent())
            },
        ]
    }

    private static func overview(_ call: APICall, parameters _: Parameters) {
        let respond = call.responding { (found: ClusterOverview) in
            var overview = found
            for (index, broker) in found.brokers.enumerated() {
                overview.brokers[index].endpoint = call.addressForClients(of: NodeID(broker.id)) ?? broker.endpoint
            }
            return overview.json
        }
        call.admin.usage.overview(completion: respond)
    }

    private static func findings(_ call: APICall, parameters: Parameters) throws {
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
            let observations = JSON(members: ["observations": .array(diagnosis.observations.map(\.json))])
            call.respond(HTTPResponse(listing.json(diagnosis.findings).merging(observations)))
        }
    }

    private static func brokerSettings(_ call: APICall, parameters: Parameters) throws {
        let found = call.onSuccess { (cluster: ClusterMetadata) in
            guard let id = Int32(call[path: "broker"]), cluster.brokers[id] != nil else {
                throw Problem(.notFound, detail: "no such broker is running")
            }
            try listSettings(of: .broker(id), call: call, parameters: parameters)
        }
        call.client.describeCluster(topics: [], completion: found)
    }

    static func listSettings(of owner: SettingsOwner, call: APICall, parameters: Parameters) throws {
        let listing = try Listing<DescribedSetting>(
            parameters, names: { [$0.name] },
            keys: ["name": { .text($0.name) }, "source": { .number($0.source.rawValue) }])
        let respond = call.responding { (settings: [DescribedSetting]) in listing.json(settings) }
        call.admin.settings.describe(of: [owner]) { results in respond(results[0]) }
    }

    private static func clients(_ call: APICall, parameters: Parameters) throws {
        let listing = try Listing<ClientSummary>(
            parameters,
            names: {
                [$0.connection.clientId, $0.connection.principal, $0.connection.host, $0.connection.software ?? ""]
            },
            keys: [
                "clientId": {
                    .text("\($0.connection.clientId) \($0.broker) \($0.connection.host) \($0.connection.port)")
                },
                "principal": { .text($0.connection.principal) },
                "host": { .text($0.connection.host) },
                "broker": { .number($0.broker) },
                "connected": { .number($0.connection.connectedMs) },
                "bytesInPerSecond": { .real($0.connection.rates.bytesIn) },
                "bytesOutPerSecond": { .real($0.connection.rates.bytesOut) },
                "recordsPerBatch": { .real($0.batchSizes?.recordsPerBatch ?? 0) },
            ])
        let respond = call.responding { (clients: PartialList<ClientSummary>) in
            let summary = JSON(members: ["smallBatches": .strings(clients.items.idsWithSmallBatches.prefix(100))])
            return listing.json(clients.items, problems: clients.problems).merging(summary)
        }
        try call.admin.usage.clients(
            of: parameters.text("topic"), withInternal: parameters.flag("internal"), completion: respond)
    }

    private static func transactions(_ call: APICall, parameters: Parameters) throws {
        let listing = try Listing<TransactionDescription>(
            parameters, names: { [$0.id, $0.clientId ?? ""] },
            keys: [
                "transactionalId": { .text($0.id) },
                "state": { .text($0.state) },
                "openMs": { .number($0.age(now: call.wallTime)) },
            ])
        let showsOnlyOpen = try parameters.flag("open")
        let respond = call.responding { (transactions: [TransactionDescription]) in
            listing.json(transactions) { $0.json(now: call.wallTime) }
        }
        call.admin.transactions.describeAll(showsOnlyOpen ? .open : .all, completion: respond)
    }

    private static func abortTransaction(_ call: APICall, parameters _: Parameters) {
        let aborted = call.onSuccess { (outcome: AbortOutcome) in
            guard case .fenced = outcome else { throw Problem(.conflict, detail: "the id has no ongoing transaction") }
            call.respond(.noContent)
        }
        call.admin.transactions.abort(call[path: "id"], completion: aborted)
    }

    private static func mirrors(_ call: APICall, parameters: Parameters) throws {
        let listing = try Listing<MirrorStatus>(
            parameters, names: { [$0.name] },
            keys: ["name": { .text($0.name) }, "state": { .text($0.mirrorState.rawValue) }, "lag": { .number($0.lag) }])
        call.admin.mirrors.send(
            MirrorCommand(.describe, ""), doing: "listing mirrors", completion: call.responding { listing.json($0) })
    }
}

extension APICall {
    /// Returns a broker's address for clients; nil if they use the listener for other brokers, as the console does.
    func addressForClients(of broker: NodeID) -> BrokerAddress? {
        let forBrokers = worker.context.configuration.replication.listener
        let endpoint = caller.image.brokers[broker]?.registration.endpoints.first { $0.listener != forBrokers }
        return endpoint.map { BrokerAddress(host: $0.host, port: $0.port) }
    }
}
