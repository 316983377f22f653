import MartletBytes
import MartletConfiguration
import MartletEtcdGateway
import MartletLogStorage
import MartletObjectStorage
import MartletPartitions
import MartletQuotas
import MartletRuntime
import MartletSASL

/// Opens the object store of the backup, for the thread that does all work with it.
package typealias ObjectStoreMaker = @Sendable (_ loop: EventLoop) throws -> any ObjectStore

/// The settings and services that all threads of a broker share. Immutable. A class, because every request reads it and
/// would copy a structure.
package final class BrokerContext: Sendable {
    package let configuration: BrokerConfiguration
    package let build: BuildInfo
    /// Where the configuration says that the metadata of the cluster is.
    package let cluster: ClusterSettings?
    /// Makes the client for the etcd of a cluster; nil for one that uses etcd's HTTP gateway.
    private let makeEtcdClient: EtcdClientMaker?
    /// nil for the store that `martlet.remote.url` names. A simulation has its own.
    package let makeObjectStore: ObjectStoreMaker?
    package let interBroker: InterBrokerSecurity
    package let identity = ClusterIdentity()
    package let status: BrokerStatus
    /// How many connections the process has file descriptors for.
    let connectionLimit: Int
    /// Knows the connections of all listeners, so that the control plane can end them without the shards.
    package let gate = ConnectionGate()
    package let partitions: PartitionEnvironment
    /// The memory for the state that clients cause.
    package let budgets: StateBudgets
    /// Threads that salt passwords for the logins of outgoing connections.
    package let loginPool: BlockingPool
    /// A thread for searches whose cost a client chooses, so that nothing else waits for them.
    package let searches: BlockingPool
    /// Threads that check passwords, signatures and tickets.
    let logins: BlockingPool
    /// What checks the tickets on the listeners with GSSAPI.
    let kerberos: [KerberosAuthority]
    /// Threads that validate, decompress and recompress costly batches.
    let batchWorkers: BlockingPool
    /// Threads that compute the assignments of large consumer groups, which may take seconds.
    package let assignors: BlockingPool
    /// A thread that writes the text of the metrics. It touches no disk, so it can report one that hangs.
    package let metricsWriter: BlockingPool

    package init(
        configuration: BrokerConfiguration, build: BuildInfo, cluster: ClusterSettings?,
        makeEtcdClient: EtcdClientMaker?, makeObjectStore: ObjectStoreMaker?, status: BrokerStatus,
        connectionLimit: Int, partitions: PartitionEnvironment, budgets: StateBudgets,
        loginPool: BlockingPool, searches: BlockingPool, logins: BlockingPool, batchWorkers: BlockingPool,
        assignors: BlockingPool, metricsWriter: BlockingPool, kerberos: [KerberosAuthority]
    ) {
        self.makeEtcdClient = makeEtcdClient
        self.makeObjectStore = makeObjectStore
        self.configuration = configuration
        interBroker = InterBrokerSecurity(configuration)
        self.build = build
        self.cluster = cluster
        self.status = status
        self.connectionLimit = connectionLimit
        self.partitions = partitions
        self.budgets = budgets
        self.loginPool = loginPool
        self.searches = searches
        self.logins = logins
        self.batchWorkers = batchWorkers
        self.assignors = assignors
        self.metricsWriter = metricsWriter
        self.kerberos = kerberos
    }

    package var nodeID: NodeID { NodeID(configuration.nodeId) }
    /// A new id for each start of the broker.
    package var incarnationID: UUID { partitions.incarnationID }
    package var shardCount: Int { partitions.shardCount }
    package var directories: [BrokerDirectory] { partitions.directories }
    package var directoryPaths: [String] { directories.map(\.path) }
    /// The paths of the log directories, as a list for messages.
    package var directoryList: String { directoryPaths.joined(separator: ", ") }
    package var pool: BlockingPool { partitions.pool }

    /// The settings for a metadata store at another address than the configured one, with the configured user and
    /// files.
    package func clusterSettings(at address: String) throws(StartupError) -> ClusterSettings {
        if let problem = interBroker.problem { throw problem }
        let store: BrokerConfiguration.MetadataStore
        do throws(ConfigurationProblems) {
            store = try configuration.metadataStore(at: address)
        } catch {
            throw StartupError(.configuration, error.description)
        }
        return try ClusterSettings(store, makeClient: makeEtcdClient, fileSystem: partitions.fileSystem)
    }

    /// The settings for the store that a log directory names. If the configuration names the same cluster, its address
    /// counts: the servers of etcd may have moved, or have got TLS.
    package func clusterSettings(recorded address: String) throws(StartupError) -> ClusterSettings {
        if let cluster, cluster.address.name == (try? EtcdAddress(address))?.name { return cluster }
        return try clusterSettings(at: address)
    }

    /// Whether every log directory is new, or was left by a clean stop.
    package var startsClean: Bool { directories.allSatisfy { $0.directory.isNew || $0.directory.wasCleanShutdown } }
}

/// The part of a listener's configuration that its connections need.
package struct ListenerInfo: Sendable {
    let name: String
    let securityProtocol: SecurityProtocol
    /// For a connection within the process: the user of the HTTP API whom it serves, without a login of its own.
    package var user: Login?

    package init(name: String, securityProtocol: SecurityProtocol) {
        self.name = name
        self.securityProtocol = securityProtocol
    }
}
