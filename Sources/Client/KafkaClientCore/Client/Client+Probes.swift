import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// Sends the probes of the `SilenceMonitor`, and learns from their responses.
extension Client: SilenceMonitorHost {
    /// Probes have connections of their own. On the others they could wait behind writes that wait for the silent broker.
    func connectionForProbe(ofSilent endpoints: [BrokerAddress]) -> BrokerConnection? {
        let idle = candidates(for: .probe).filter { candidate in
            candidate.load == 0 && endpoints.contains { $0 != candidate.endpoint }
        }
        return best(of: idle)
    }

    func probe(_ routes: [Route], on connection: BrokerConnection) {
        var topics: Set<String> = []
        var keys: Set<CoordinatorKey> = []
        for route in routes {
            switch route.role {
            case .anyBroker: break
            case .leader(let partitions): topics.formUnion(partitions.map(\.topic))
            case .coordinator(let key): keys.insert(key)
            }
        }
        let responder = connection.endpoint
        var request = MetadataRequest()
        request.allowAutoTopicCreation = false
        request.topics = topics.sorted().map(MetadataRequest.MetadataRequestTopic.init(name:))
        sendProbe(request, on: connection) { client, response in
            guard response.errorCode == .none, !response.brokers.isEmpty else { return }
            client.learn(response)
            client.silenceMonitor.abandonMovedRequests(afterResponseFrom: responder)
        }
        for key in keys {
            sendProbe(FindCoordinatorRequest(), on: connection, adapt: key.fill) { client, response in
                guard case .success = client.learnCoordinator(of: key, from: response) else { return }
                client.silenceMonitor.abandonMovedRequests(afterResponseFrom: responder)
            }
        }
    }

    /// A failure is ignored, since the next probe goes to another broker.
    private func sendProbe<Request: KafkaRequest>(
        _ request: Request, on connection: BrokerConnection,
        adapt: @escaping (inout Request, Int16) -> Void = { _, _ in },
        received: @escaping (Client, Request.Response) -> Void
    ) {
        let deadline = loop.now + configuration.requestTimeout
        let outgoing = OutgoingRequest(request, deadline: deadline, adapt: adapt) { [weak self] result in
            if let self, case .success(let response) = result { received(self, response) }
        }
        connection.send(outgoing)
    }
}
