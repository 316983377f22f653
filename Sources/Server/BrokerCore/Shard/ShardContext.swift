import MartletPartitions
import MartletRuntime

/// The parts of a shard that handlers and services use.
package final class ShardContext {
    package let view: ClusterView
    package let partitions: PartitionHost
    /// The topics of `partitions`.
    package let topics: TopicTable
    let fetches: FetchManager
    package let writer: PartitionWriter
    package let controllerChannel: ControllerChannel
    package let batches: BatchChecker
    package let environment: SessionEnvironment
    /// Set by the service of transactions.
    package var transactionalProduce: (any TransactionalProduceHandler)?
    /// Set right after the services are created.
    package internal(set) unowned var connections: ConnectionManager?
    private(set) var services: [any ShardService] = []
    /// The APIs of this module and of all services.
    private(set) var dispatch = DispatchTable([])

    init(
        view: ClusterView, partitions: PartitionHost, fetches: FetchManager, writer: PartitionWriter,
        controllerChannel: ControllerChannel, environment: SessionEnvironment
    ) {
        self.view = view
        self.partitions = partitions
        topics = partitions.topics
        self.fetches = fetches
        self.writer = writer
        self.controllerChannel = controllerChannel
        batches = BatchChecker(view: view, environment: environment, topics: partitions.topics)
        self.environment = environment
    }

    package var loop: EventLoop { environment.loop }

    func createServices(_ started: [StartedService], mesh: ShardMesh<BrokerShard>) {
        for service in started { services.append(service.makeInstance(self, mesh)) }
        dispatch = DispatchTable(CoreApis.all() + services.flatMap { $0.apis })
    }

    /// This shard's instance of a service. It is searched for, so a service that needs an earlier one keeps it.
    package func service<Service: ShardService>(_: Service.Type) -> Service {
        for case let service as Service in services { return service }
        preconditionFailure("a service comes after those that it uses in the broker's list")
    }
}
