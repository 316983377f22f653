import MartletBytes
import MartletEtcdStore
import MartletModelSupport
import MartletRuntime

/// An etcd cluster on a model's clock, and what can happen to it.
final class EtcdModelCluster {
    let clock = ModelClock()
    var etcd = EtcdModel()
    var generator: SeededGenerator
    /// Nobody gets a response before this time.
    var awayUntil: Int64 = 0
    private var watches: [EtcdModelWatch] = []

    init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    /// The settings of all logs in the model. Values are small, so that many changes need several.
    static var logSettings: EtcdMetadataLog.Settings {
        var settings = EtcdMetadataLog.Settings(prefix: "/martlet/model/")
        settings.largestValue = 400
        return settings
    }

    func run(_ transaction: EtcdTransaction) -> Result<EtcdResponse, EtcdError> {
        let before = etcd.revision
        let result = etcd.run(transaction, now: clock.now)
        if etcd.revision > before { for watch in watches { watch.wake() } }
        return result
    }

    func open(_ watch: EtcdModelWatch) {
        watches.append(watch)
        watch.wake()
    }

    func close(_ watch: EtcdModelWatch) { watches.removeAll { $0 === watch } }
}

/// A broker's way to etcd. It loses requests and responses, and delays them while the broker is paused.
final class EtcdModelClient: EtcdClient, EtcdTimers {
    private static let requestTimeout: Int64 = 2_000

    fileprivate let cluster: EtcdModelCluster
    /// A client without faults gets every response at once, and every event before other clients do.
    fileprivate let hasFaults: Bool
    /// Whether nothing is lost or very late.
    var isReliable = false
    /// How much longer each message takes than for other clients.
    var distance: Int64 = 0
    /// The broker does nothing before this time.
    var pausedUntil: Int64 = 0
    var isDead = false

    init(_ cluster: EtcdModelCluster, hasFaults: Bool = true) {
        self.cluster = cluster
        self.hasFaults = hasFaults
    }

    var now: MonotonicTime { MonotonicTime.zero + .milliseconds(cluster.clock.now) }

    func schedule(afterMilliseconds wait: Int64, _ action: @escaping () -> Void) {
        cluster.clock.schedule(at: cluster.clock.now + wait) { [self] in
            if isDead { return }
            guard pausedUntil > cluster.clock.now else { return action() }
            schedule(afterMilliseconds: pausedUntil - cluster.clock.now, action)
        }
    }

    func run(_ transaction: EtcdTransaction, completion: @escaping (Result<EtcdResponse, EtcdError>) -> Void) {
        guard hasFaults else { return completion(cluster.run(transaction)) }
        let end = cluster.clock.now + EtcdModelClient.requestTimeout
        // What is on its way arrives even if the broker is paused or killed meanwhile.
        cluster.clock.schedule(at: cluster.clock.now + delay()) { [self] in
            let kind = isReliable ? 3 : Int.random(in: 0..<60, using: &cluster.generator)
            if cluster.awayUntil > cluster.clock.now || kind == 0 { return fail("the request was lost", completion) }
            if kind == 1 {
                // It is on its way for longer than the client waits.
                let late = cluster.clock.now + Int64.random(in: 1...5_000, using: &cluster.generator)
                cluster.clock.schedule(at: late) { [cluster] in _ = cluster.run(transaction) }
                return fail("the request is late", completion)
            }
            let result = cluster.run(transaction)
            if kind == 2 { return fail("the response was lost", completion) }
            schedule(afterMilliseconds: delay()) { [self] in
                // A broker that was paused finds that the time is over.
                completion(cluster.clock.now > end ? .failure(.noResponse("the response is late")) : result)
            }
        }
    }

    func watch(
        _ prefix: String, from revision: Int64, receive: @escaping (EtcdWatchReport) -> Void
    ) -> any EtcdWatch {
        let watch = EtcdModelWatch(self, prefix, from: revision, receive)
        cluster.open(watch)
        return watch
    }

    func makeLease(seconds: Int, completion: @escaping (Result<Int64, EtcdError>) -> Void) {
        schedule(afterMilliseconds: delay()) { [self] in
            completion(.success(cluster.etcd.makeLease(seconds: seconds, now: cluster.clock.now)))
        }
    }

    func renewLease(_ lease: Int64, completion: @escaping (Result<Int, EtcdError>) -> Void) {
        schedule(afterMilliseconds: delay()) { [self] in
            completion(.success(cluster.etcd.renewLease(lease, now: cluster.clock.now)))
        }
    }

    func endLease(_ lease: Int64) { cluster.etcd.endLease(lease) }

    func compact(before revision: Int64) { cluster.etcd.compact(before: revision) }

    func readUsage(completion: @escaping (Result<EtcdUsage, EtcdError>) -> Void) {
        schedule(afterMilliseconds: 1) { completion(.success(EtcdUsage(size: 1, quota: 100))) }
    }

    /// At least 1 ms, sometimes much longer.
    fileprivate func delay() -> Int64 {
        let longest: Int64 = !isReliable && cluster.generator.chance(0.02) ? 1_500 : 4
        return distance + Int64.random(in: 1...longest, using: &cluster.generator)
    }

    private func fail(_ reason: String, _ completion: @escaping (Result<EtcdResponse, EtcdError>) -> Void) {
        let wait = cluster.generator.chance(0.5) ? 1 : EtcdModelClient.requestTimeout
        schedule(afterMilliseconds: wait) { completion(.failure(.noResponse(reason))) }
    }
}

/// A watch that may lose events, repeat them, fall silent or end.
final class EtcdModelWatch: EtcdWatch {
    private let client: EtcdModelClient
    private let prefix: String
    private var next: Int64
    private let receive: (EtcdWatchReport) -> Void
    private var isOpen = true
    private var isSilent = false

    fileprivate init(
        _ client: EtcdModelClient, _ prefix: String, from revision: Int64,
        _ receive: @escaping (EtcdWatchReport) -> Void
    ) {
        self.client = client
        self.prefix = prefix
        next = revision
        self.receive = receive
    }

    func cancel() {
        isOpen = false
        client.cluster.close(self)
    }

    fileprivate func wake() {
        guard client.hasFaults else { return report() }
        client.schedule(afterMilliseconds: client.delay()) { [self] in if isOpen { report() } }
    }

    private func report() {
        let cluster = client.cluster
        guard next > cluster.etcd.compacted else { return end("the history before \(next) is gone") }
        var found = cluster.etcd.puts(under: prefix, from: next)
        next = max(next, cluster.etcd.revision + 1)
        if client.hasFaults, !client.isReliable {
            switch Int.random(in: 0..<80, using: &cluster.generator) {
            case 0: return end("the connection was closed")
            case 1: isSilent = true
            case 2: found = Array(found.dropFirst())
            case 3: found = cluster.etcd.puts(under: prefix, from: next - 5)
            default: break
            }
            if cluster.awayUntil > cluster.clock.now { isSilent = true }
        }
        if !isSilent, !found.isEmpty { receive(.puts(found.map(\.value))) }
    }

    private func end(_ reason: String) {
        cancel()
        receive(.ended(reason))
    }
}
