import Partitions

/// The parts of a shard that serve requests.
final class ShardServices {
    let view: ClusterView
    let partitions: PartitionHost
    /// The topics of `partitions`.
    let topics: TopicTable
    let fetches: FetchManager
    let coordinators: CoordinatorHost
    let transactions: TransactionManager
    let proposals: ControllerChannel
    let schemas: SchemaManager
    let batches: BatchChecker
    let mirrors: MirrorManager
    let services: SessionServices
    /// The APIs that are served.
    let dispatch: DispatchTable

    init(
        view: ClusterView, partitions: PartitionHost, fetches: FetchManager, coordinators: CoordinatorHost,
        transactions: TransactionManager, proposals: ControllerChannel, schemas: SchemaManager, mirrors: MirrorManager,
        services: SessionServices,
        dispatch: DispatchTable
    ) {
        self.view = view
        self.partitions = partitions
        topics = partitions.topics
        self.fetches = fetches
        self.coordinators = coordinators
        self.transactions = transactions
        self.proposals = proposals
        self.schemas = schemas
        batches = BatchChecker(view, services, partitions.topics, schemas.validator)
        schemas.onEnd = { [weak batches] in batches?.end() }
        self.mirrors = mirrors
        self.services = services
        self.dispatch = dispatch
    }
}
