import MartletBytes
import MartletClocks
import MartletEtcdModels
import MartletEtcdStore
import MartletMetadata
import MartletTestSupport
import Testing

/// A broker is asked to recover the log while a response of the lost etcd is on its way to it.
@Suite struct LateResponseTests {
    /// Carries out requests at once, and leaves it to the test when their responses arrive, and when timers fire.
    private final class HoldingClient: EtcdClient, EtcdTimers {
        private let etcd: any EtcdClient
        let now = MonotonicTime.zero
        var responses: [() -> Void] = []
        var timers: [() -> Void] = []

        init(_ etcd: any EtcdClient) { self.etcd = etcd }

        func respondToAll() { while !responses.isEmpty { responses.removeFirst()() } }

        func fireTimers() {
            let due = timers
            timers = []
            for action in due { action() }
        }

        func run(_ transaction: EtcdTransaction, completion: @escaping (Result<EtcdResponse, EtcdError>) -> Void) {
            etcd.run(transaction) { [self] result in responses.append { completion(result) } }
        }

        func watch(_ prefix: String, from revision: Int64, receive: @escaping (EtcdWatchReport) -> Void)
            -> any EtcdWatch
        {
            etcd.watch(prefix, from: revision, receive: receive)
        }

        func makeLease(seconds: Int, completion: @escaping (Result<Int64, EtcdError>) -> Void) {}
        func renewLease(_ lease: Int64, completion: @escaping (Result<Int, EtcdError>) -> Void) {}
        func endLease(_ lease: Int64) {}
        func compact(before revision: Int64) {}
        func readUsage(completion: @escaping (Result<EtcdUsage, EtcdError>) -> Void) {}
        func schedule(afterMilliseconds wait: Int64, _ action: @escaping () -> Void) { timers.append(action) }
    }

    private let etcd: any EtcdClient
    /// The log of another broker, which gets its responses at once.
    private let other: EtcdMetadataLog
    private let client: HoldingClient
    private let follower = MetadataFollower()
    private let log: EtcdMetadataLog

    /// Both brokers follow a log with one entry.
    init() {
        let direct = SimulatedEtcd().makeImmediateClient()
        let settings = EtcdMetadataLog.Settings(prefix: "/martlet/a/")
        etcd = direct
        other = EtcdMetadataLog(direct, timers: direct, random: SeededGenerator(seed: 1), settings: settings)
        client = HoldingClient(direct)
        log = EtcdMetadataLog(client, timers: client, random: SeededGenerator(seed: 2), settings: settings)
        other.follow({ _ in }, caughtUp: {})
        append()
        log.follow(follower.receive) {}
        client.respondToAll()
    }

    private func append() {
        let record = MetadataRecord.featureLevel(FeatureLevelRecord(name: "f", level: 1))
        other.propose([record], behind: other.newestEntry.id, now: 0) { _ in }
    }

    private func loseEtcd() {
        etcd.run(EtcdTransaction([.delete(.under("/martlet/"))])) { _ in }
    }

    private func runTimersAndRequests() {
        for _ in 0..<3 {
            client.respondToAll()
            client.fireTimers()
        }
    }

    /// The late response has one more entry.
    ///
    /// - Parameter earlier: how many responses to the recovery arrive before the late one.
    @Test(arguments: 0...4) func aBrokerIsNeverAheadOfItsOwnRecovery(earlier: Int) throws {
        append()
        client.fireTimers()
        try #require(client.responses.count == 1)
        let late = client.responses.removeFirst()
        loseEtcd()

        var outcomes: [RecoveryProblem?] = []
        log.recover(from: follower.image, clusterID: "c", isDryRun: false) { outcomes.append($0) }
        for _ in 0..<earlier { client.responses.removeFirst()() }
        late()
        client.respondToAll()
        if earlier == 0 { log.recover(from: follower.image, clusterID: "c", isDryRun: false) { outcomes.append($0) } }
        runTimersAndRequests()
        #expect(outcomes == (earlier == 0 ? [.outdated, nil] : [nil]))
        #expect(log.problem == nil && follower.image.position.controllerEpoch == 2)
    }

    @Test func aSnapshotFromBeforeTheRecoveryDoesNotGoOn() throws {
        var snapshotProblem: String?
        log.writeSnapshot(of: follower.image, now: 0) { snapshotProblem = $0 }
        try #require(client.responses.count == 1)
        let late = client.responses.removeFirst()
        loseEtcd()
        var recoveries: [RecoveryProblem?] = []
        log.recover(from: follower.image, clusterID: "c", isDryRun: false) { recoveries.append($0) }
        runTimersAndRequests()
        client.respondToAll()
        #expect(snapshotProblem != nil)
        #expect(recoveries == [nil])

        var outcomes: [String?] = []
        let endOffset = log.newestEntry.position.offset + 1
        log.eraseHistory(before: endOffset, keeping: follower.image, now: 0) { outcomes.append($0) }
        try #require(client.responses.count == 1)
        late()
        #expect(client.responses.count == 1)
        #expect(outcomes.isEmpty)
        client.respondToAll()
        #expect(outcomes == [nil])
    }
}
