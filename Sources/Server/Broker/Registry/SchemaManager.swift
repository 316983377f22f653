import Bytes
import Partitions
import Runtime
import SchemaRegistry

/// One shard's way to the schema registry, which shard 0 has.
final class SchemaManager {
    let validator: ProduceValidator
    /// nil on all other shards, and before the registry's first use.
    private(set) var service: RegistryService?
    private let view: ClusterView
    private let host: PartitionHost
    private let decisions: PartitionWriter
    private let proposals: ControllerChannel
    private let peers: Peers<SchemaManager>
    /// Set on shard 0, if the registry has listeners.
    var gate: RegistryAuthenticator?
    /// Called when the broker stops, for requests that wait to be validated.
    var onEnd: () -> Void = {}
    private var http: RegistryHTTP?
    private var hasEnded = false

    init(
        _ view: ClusterView, _ host: PartitionHost, _ decisions: PartitionWriter, _ proposals: ControllerChannel,
        _ peers: Peers<SchemaManager>
    ) {
        (self.view, self.host, self.decisions, self.proposals, self.peers) = (view, host, decisions, proposals, peers)
        validator = ProduceValidator(loop: decisions.loop, view: view) { time, then in
            peers.ask(0, { $0.registry.reader.catchUp(within: time, then: $1) }, then: then)
        }
    }

    /// Loads the schemas, and keeps the HTTP server's image of them current.
    func publish(to http: RegistryHTTP) {
        self.http = http
        http.publish(registry.reader.replay?.image)
    }

    /// As `RegistryService.serve(forwarded:then:)`, from any shard.
    func serve(forwarded operation: RegistryOperation, then: @escaping (RegistryResponse?) -> Void) {
        peers.ask(0, { $0.registry.serve(forwarded: operation, then: $1) }, then: then)
    }

    func metadataChanged() { if !hasEnded { service?.reader.metadataChanged() } }

    /// The broker stops.
    func end() {
        hasEnded = true
        onEnd()
        service?.reader.end()
    }

    var registry: RegistryService {
        if let service { return service }
        precondition(peers.index == 0, "the registry belongs to shard 0")
        let (loop, workers) = (decisions.loop, view.context.registryWorkers)
        let reader = RegistryReader(loop: loop, view: view, host: host)
        reader.published = { [unowned self] image in
            http?.publish(image)
            validator.image = image
            peers.tellOthers { $0.validator.image = image }
        }
        let writer = RegistryWriter(loop: loop, reader, workers, host.topics, proposals) {
            [peers] batch, offset, leader, then in
            peers.ask(
                leader.shard,
                { [term = leader.term] desk, reply in
                    ConditionalAppend(batch, at: offset, in: term, desk.host.topics, desk.decisions, then: reply)
                }, then: then)
        }
        let started = RegistryService(loop: loop, workers, reader, writer)
        service = started
        return started
    }
}
