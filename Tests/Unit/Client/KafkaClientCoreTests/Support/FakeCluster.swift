import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletRuntime
import MartletScriptedLinks

/// Brokers 1 to 3 on a scripted loop. They share the logs and the metadata of one `FakeBroker`.
final class FakeCluster {
    final class Node: ScriptedBroker {
        let isUp = true
        var links: [ScriptedLink] = []
        let endpoint: BrokerAddress
        /// Requests as they came, also while the node was paused.
        private(set) var received: [ApiKey] = []
        /// For how long the node works on a request.
        var delay: (ApiKey) -> Interval = { _ in .zero }
        private let id: Int32
        private let state: FakeBroker
        private unowned let loop: ScriptedLoop
        /// The requests that have not been read; nil unless the node is paused.
        private var unread: [(frame: [UInt8], link: ScriptedLink)]?

        fileprivate init(id: Int32, state: FakeBroker, loop: ScriptedLoop) {
            self.id = id
            self.state = state
            self.loop = loop
            endpoint = id == 1 ? state.endpoint : BrokerAddress(host: "fake-\(id)", port: 9092)
        }

        func pause() { unread = [] }

        func resume() {
            for (frame, link) in unread.take() ?? [] { serve(frame, link) }
        }

        func receive(_ frame: [UInt8], _ link: ScriptedLink) {
            guard let key = ApiKey(rawValue: Int16(frame[0]) << 8 | Int16(frame[1])) else { return }
            received.append(key)
            if unread != nil {
                unread?.append((frame, link))
            } else if delay(key) > .zero {
                _ = loop.schedule(after: delay(key)) { self.serve(frame, link) }
            } else {
                serve(frame, link)
            }
        }

        private func serve(_ frame: [UInt8], _ link: ScriptedLink) {
            state.servingNode = id
            state.refusal = { [id, unowned state] partition, _ in
                state.leaders[partition]?.node == id ? nil : .notLeaderOrFollower
            }
            state.receive(frame, link)
        }
    }

    let loop = ScriptedLoop()
    let state = FakeBroker()
    private var nodes: [Node] = []

    init() {
        state.clusterID = "first"
        nodes = (1...3).map { Node(id: $0, state: state, loop: loop) }
        for node in nodes { loop.brokers[node.endpoint] = node }
        state.otherNodes = [2: self[2].endpoint, 3: self[3].endpoint]
    }

    subscript(id: Int) -> Node { nodes[id - 1] }

    func client(bootstrap: [Int] = [1], seed: UInt64 = 1) -> Client {
        let configuration = ClientConfiguration(bootstrapServers: bootstrap.map { self[$0].endpoint }, clientId: "test")
        return Client(loop: loop, configuration: configuration, seed: seed)
    }

    func elect(_ node: Int32, for partition: TopicPartition) {
        state.leaders[partition] = (node: node, epoch: (state.leaders[partition]?.epoch ?? -1) + 1)
    }

    /// How many such requests all nodes have got.
    func count(of key: ApiKey) -> Int { nodes.flatMap(\.received).count { $0 == key } }
}
