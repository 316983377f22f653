import MartletClient

/// Runs a topology, and answers queries between its steps.
///
/// It does so in *sessions*, each with a new producer and a new member of the group. An error that leaves the outcome of a
/// commit open ends the session. The next one learns the truth from the committed offsets and the changelogs.
actor Worker: StateSource {
    private static let pauseBetweenSessions = Duration.seconds(1)

    let client: KafkaClient
    let configuration: StreamsApplication.Configuration
    private let plan: TopologyPlan
    private let commitLimit: CommitLimit
    private let shutdown: Shutdown
    private var isRunning = false
    private var restarts: RestartLimit
    private var database: StateDatabase?
    private var session: WorkerSession?

    init(topology: Topology, client: KafkaClient, configuration: StreamsApplication.Configuration) throws {
        self.client = client
        self.configuration = configuration
        shutdown = Shutdown(on: client.driver.thread)
        commitLimit = CommitLimit(
            maximumBytes: configuration.cacheBytes / 4, transactionTimeout: configuration.transactionTimeout)
        restarts = RestartLimit(timeout: configuration.restartTimeout)
        plan = try topology.makePlan(applicationID: configuration.id)
        guard plan.stores.isEmpty || configuration.guarantee == .exactlyOnce else {
            throw StreamsError(.invalidTopology, "a topology with a store needs the guarantee exactlyOnce")
        }
    }

    nonisolated var applicationID: String { configuration.id }

    nonisolated func finish() { shutdown.begin() }

    func run() async throws {
        guard !isRunning else { throw KafkaError(.invalidState, "the application runs already") }
        isRunning = true
        defer { isRunning = false }
        restarts = RestartLimit(timeout: configuration.restartTimeout)
        while !shutdown.hasBegun {
            restarts.sessionBegan(at: .now)
            let failure: any Error
            do {
                return try await shutdown.limit { try await runSession() }
            } catch let error as StreamsError where error.code == .damagedState {
                client.reporter.log(.warning, "the local state is deleted, and will be restored", ["error": "\(error)"])
                try StateDatabase.remove(from: configuration.stateDirectory)
                failure = error
            } catch let error as StreamsError where error.code == .changelogTruncated {
                client.reporter.log(.error, "a stream application has lost state", ["error": "\(error)"])
                failure = error
            } catch let error as KafkaError where Self.isPassing(error) {
                let outcome = shutdown.hasBegun ? "ends without its last commit" : "starts again"
                client.reporter.log(.warning, "a stream application \(outcome)", ["error": "\(error)"])
                failure = error
            }
            if shutdown.hasBegun { return }
            let mayRestart = restarts.allowsRestart(at: .now)
            guard mayRestart else { throw failure }
            try await Task.sleep(for: Self.pauseBetweenSessions)
        }
    }

    private static func isPassing(_ error: KafkaError) -> Bool {
        switch error.code {
        case .unavailable, .transactionAborted, .partitionsLost: true
        // Two instances with one instance id would take turns in throwing each other out.
        case .fenced: !error.isAboutInstanceID
        default: false
        }
    }

    private func runSession() async throws {
        database = try StateDatabase(directory: configuration.stateDirectory, owner: self)
        defer { database.take()?.close() }
        let layout = try await TopicLayout(of: plan, client: client, configuration: configuration)
        let subscription = KafkaConsumer.Subscription.group(configuration.id, topics: plan.sources.map(\.topic))
        let reading = consumerConfiguration
        try await withCommitter(workerID: database?.workerID ?? "") { committer in
            try await client.withConsumer(subscription, configuration: reading) { consumer in
                try await runSession(layout: layout, consumer: consumer, committer: committer)
            }
        }
    }

    private func runSession(layout: TopicLayout, consumer: KafkaConsumer, committer: Committer) async throws {
        guard let database else { preconditionFailure("a session opens its database first") }
        let session = WorkerSession(
            plan: plan, layout: layout, database: database, client: client, consumer: consumer, committer: committer,
            commitLimit: commitLimit, configuration: configuration)
        self.session = session
        defer { self.session = nil }
        defer { if session.hasCommitted { restarts.sessionCommitted() } }
        try await session.run(on: self) { shutdown.hasBegun }
    }

    private var consumerConfiguration: KafkaConsumer.Configuration {
        var reading = client.configuration.consumer
        // Only this assignor gives the partitions with the same number to the same member.
        reading.assignor = .range
        reading.start = .earliest
        reading.isolation = .readCommitted
        reading.commitsAutomatically = false
        return reading
    }

    private nonisolated func withCommitter(workerID: String, _ body: (Committer) async throws -> Void) async throws {
        var writing = client.configuration.producer
        writing.transactionTimeout = configuration.transactionTimeout
        // The tasks add these headers to their outputs. They could make the record of a store's entry too large.
        writing.injectHeaders = nil
        switch configuration.guarantee {
        case .exactlyOnce:
            // With the id of the process before it, an instance aborts that one's open transaction at once.
            let id = "\(configuration.id)-\(workerID)"
            try await client.withTransactionalProducer(id: id, configuration: writing) {
                try await body(.transactional($0))
            }
        case .atLeastOnce:
            try await client.withProducer(configuration: writing) { try await body(.plain($0)) }
        }
    }

    func read<Result: Sendable>(store: String, key: [UInt8], with read: StateReader<Result>) throws -> [Result] {
        let index = try plan.indexOfStore(named: store)
        // All partitions are searched, since a store's serde may encode a key differently from its topic's.
        let results = try (session?.runningStores(index) ?? []).flatMap { try read($0, plan.timeWindows[index]) }
        guard !results.isEmpty || session?.runsPartition(ofKey: key, inStore: index) == true else {
            throw StreamsError(
                .keyNotAvailable, "this instance does not have the key's partition of store \(store) now")
        }
        return results
    }
}
