import MartletBrokerCore
import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// Asks the other brokers for their load.
struct LoadCollector {
    /// A broker that takes longer counts as unmeasured. `martlet doctor` waits for a plan, so this is below its own timeout.
    static let timeout = Interval.seconds(3)

    private let context: BrokerContext
    private let sockets: SocketClientLoop

    init(context: BrokerContext, loop: EventLoop) {
        self.context = context
        sockets = SocketClientLoop(loop, context: context)
    }

    /// Uses a connection of its own each time, since plans are rare.
    ///
    /// - Parameter completion: gets nil if the broker does not respond, or does not know the request.
    func load(of broker: BrokerImage, completion: @escaping (DescribeLoadResponse?) -> Void) {
        guard let address = InterBrokerListeners(context.configuration).address(of: broker) else {
            return completion(nil)
        }
        let connection = BrokerConnection(
            endpoint: address, loop: sockets, configuration: .init(clientId: "broker-\(context.nodeID)-balancer"),
            seed: 0)
        connection.send(DescribeLoadRequest(), deadline: sockets.now + LoadCollector.timeout) { [sockets] result in
            sockets.atEndOfTick { connection.shut() }
            guard let response = try? result.get(), response.errorCode == .none else { return completion(nil) }
            completion(response)
        }
    }
}
