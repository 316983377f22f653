import Partitions

/// The parts of a shard that serve requests.
final class Desks {
    let view: ClusterView
    let partitions: PartitionHost
    /// The topics of `partitions`.
    let topics: TopicTable
    let fetches: FetchDesk
    let coordinators: CoordinatorHost
    let transactions: TransactionDesk
    let proposals: Proposals
    let schemas: SchemaDesk
    let batches: BatchChecker
    let mirrors: MirrorDesk
    let services: SessionServices
    /// The APIs that are served.
    let dispatch: DispatchTable

    init(
        view: ClusterView, partitions: PartitionHost, fetches: FetchDesk, coordinators: CoordinatorHost,
        transactions: TransactionDesk, proposals: Proposals, schemas: SchemaDesk, mirrors: MirrorDesk,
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
