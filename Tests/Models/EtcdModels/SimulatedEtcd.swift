import MartletBytes
import MartletEtcdStore
import MartletMetadata
import MartletRuntime
import Synchronization

/// An etcd for the brokers of a simulation. Requests and responses take a little time, and are lost while it is away.
package final class SimulatedEtcd: Sendable {
    private struct State {
        var model = EtcdModel()
        var isAway = false
        /// Machines that do not reach etcd.
        var cutOff: Set<String> = []
        /// Machines whose requests take seconds to arrive. They learn at once what others have changed.
        var slow: Set<String> = []
        /// Wake the clients after a change.
        var clients: [Mailbox<Bool>] = []
    }

    private let state = Mutex(State())

    package init() {}

    package var isAway: Bool { state.withLock { $0.isAway } }

    /// While it is away, nobody gets a response.
    package func setAway(_ isAway: Bool) { state.withLock { $0.isAway = isAway } }

    /// Whether the broker on one machine gets responses.
    package func setCutOff(_ isCutOff: Bool, _ machine: SocketAddress) {
        state.withLock { state in
            if isCutOff { state.cutOff.insert(machine.hostText) } else { state.cutOff.remove(machine.hostText) }
        }
    }

    /// Whether the requests of the broker on one machine take seconds.
    package func setSlow(_ isSlow: Bool, _ machine: SocketAddress) {
        state.withLock { state in
            if isSlow { state.slow.insert(machine.hostText) } else { state.slow.remove(machine.hostText) }
        }
    }

    fileprivate func isSlow(from machine: String) -> Bool { state.withLock { $0.slow.contains(machine) } }

    fileprivate func isReached(from machine: String) -> Bool {
        state.withLock { !$0.isAway && !$0.cutOff.contains(machine) }
    }

    /// The client of a broker, for its control plane.
    package func makeClient(on loop: EventLoop, of machine: SocketAddress) -> any EtcdClient {
        SimulatedEtcdClient(self, loop, machine.hostText)
    }

    /// A client that gets every response at once, and runs nothing later.
    package func makeImmediateClient() -> any EtcdClient & EtcdTimers { ImmediateEtcdClient(self) }

    /// The metadata of a cluster.
    package func image(of cluster: String) -> ClusterImage {
        CurrentMetadata(of: cluster, in: self).image
    }

    fileprivate var revision: Int64 { state.withLock { $0.model.revision } }

    fileprivate func join(_ client: Mailbox<Bool>) { state.withLock { $0.clients.append(client) } }

    /// Returns nil while etcd is away.
    fileprivate func run<Response>(_ body: (inout EtcdModel) -> Response) -> Response? {
        let (response, woken) = state.withLock { state -> (Response?, [Mailbox<Bool>]) in
            guard !state.isAway else { return (nil, []) }
            let before = state.model.revision
            let response = body(&state.model)
            return (response, state.model.revision > before ? state.clients : [])
        }
        for client in woken { client.post(true) }
        return response
    }
}

private final class SimulatedEtcdClient: EtcdClient {
    private static let timeout = Interval.seconds(2)

    private let etcd: SimulatedEtcd
    private let loop: EventLoop
    private let machine: String
    private var random = ProcessRandomNumberGenerator()
    private var watches: [SimulatedEtcdWatch] = []
    private var isReportDue = false

    init(_ etcd: SimulatedEtcd, _ loop: EventLoop, _ machine: String) {
        self.etcd = etcd
        self.loop = loop
        self.machine = machine
        etcd.join(loop.makeMailbox { [weak self] _ in self?.reportLater() })
    }

    private func later(_ action: @escaping () -> Void) {
        loop.schedule(after: .microseconds(Int64.random(in: 100...3_000, using: &random)), action)
    }

    private func arriveLater(_ request: @escaping () -> Void) {
        guard etcd.isSlow(from: machine) else { return later(request) }
        loop.schedule(after: .milliseconds(Int64.random(in: 10...3_000, using: &random)), request)
    }

    private func call<Response>(
        _ body: @escaping (_ model: inout EtcdModel, _ now: Int64) -> Result<Response, EtcdError>,
        completion: @escaping (Result<Response, EtcdError>) -> Void
    ) {
        arriveLater { [self] in
            let now = loop.now.nanoseconds / 1_000_000
            guard etcd.isReached(from: machine), let response = etcd.run({ body(&$0, now) }) else {
                return fail(completion)
            }
            // What etcd has done is not known where only the response is lost.
            later { [self] in if etcd.isReached(from: machine) { completion(response) } else { fail(completion) } }
        }
    }

    private func fail<Response>(_ completion: @escaping (Result<Response, EtcdError>) -> Void) {
        loop.schedule(after: SimulatedEtcdClient.timeout) { completion(.failure(.noResponse("etcd is away"))) }
    }

    func run(_ transaction: EtcdTransaction, completion: @escaping (Result<EtcdResponse, EtcdError>) -> Void) {
        call({ $0.run(transaction, now: $1) }, completion: completion)
    }

    func makeLease(seconds: Int, completion: @escaping (Result<Int64, EtcdError>) -> Void) {
        call({ .success($0.makeLease(seconds: seconds, now: $1)) }, completion: completion)
    }

    func renewLease(_ lease: Int64, completion: @escaping (Result<Int, EtcdError>) -> Void) {
        call({ .success($0.renewLease(lease, now: $1)) }, completion: completion)
    }

    func endLease(_ lease: Int64) {
        call({ model, _ in .success(model.endLease(lease)) }, completion: { _ in })
    }

    func compact(before revision: Int64) {
        call({ model, _ in .success(model.compact(before: revision)) }, completion: { _ in })
    }

    func readUsage(completion: @escaping (Result<EtcdUsage, EtcdError>) -> Void) {
        call({ _, _ in .success(EtcdUsage(size: 1, quota: 100)) }, completion: completion)
    }

    // MARK: Watches

    func watch(
        _ prefix: String, from revision: Int64, receive: @escaping (EtcdWatchReport) -> Void
    ) -> any EtcdWatch {
        let watch = SimulatedEtcdWatch(prefix, from: revision, receive)
        watches.append(watch)
        reportLater()
        return watch
    }

    private func reportLater() {
        guard !isReportDue else { return }
        isReportDue = true
        later { [weak self] in self?.report() }
    }

    private func report() {
        isReportDue = false
        watches.removeAll { !$0.isOpen }
        guard etcd.isReached(from: machine) else {
            isReportDue = true
            loop.schedule(after: .milliseconds(50)) { [weak self] in self?.report() }
            return
        }
        for watch in watches {
            let next = watch.next
            let news = etcd.run { model -> (EtcdWatchReport?, Int64) in
                guard next > model.compacted else { return (.ended("the history before \(next) is gone"), next) }
                let puts = model.puts(under: watch.prefix, from: next).map(\.value)
                return (puts.isEmpty ? nil : .puts(puts), max(next, model.revision + 1))
            }
            guard let news else { return }
            watch.next = news.1
            if let report = news.0, watch.isOpen { watch.receive(report) }
        }
    }
}

/// Follows the metadata of a cluster without any delay: no broker knows more.
package final class CurrentMetadata {
    private let etcd: SimulatedEtcd
    private let client: ImmediateEtcdClient
    private let follower = MetadataFollower()
    private let log: EtcdMetadataLog
    private var revision: Int64

    package var image: ClusterImage { follower.image }

    package init(of cluster: String, in etcd: SimulatedEtcd) {
        self.etcd = etcd
        revision = etcd.revision
        client = ImmediateEtcdClient(etcd)
        log = EtcdMetadataLog(
            client, timers: client, random: SeededGenerator(seed: 1), settings: .init(prefix: "/martlet/\(cluster)/"))
        log.follow(follower.receive) {}
    }

    deinit { client.scheduled = [] }

    /// Reads what is new in etcd. False if nothing is.
    package func update() -> Bool {
        guard etcd.revision != revision else { return false }
        revision = etcd.revision
        let actions = client.scheduled
        client.scheduled = []
        for action in actions { action() }
        return true
    }
}

/// Reads what is in etcd at once. Its timers do not fire by themselves.
private final class ImmediateEtcdClient: EtcdClient, EtcdTimers {
    private let etcd: SimulatedEtcd

    let now = MonotonicTime.zero
    var scheduled: [() -> Void] = []

    init(_ etcd: SimulatedEtcd) { self.etcd = etcd }

    func run(_ transaction: EtcdTransaction, completion: @escaping (Result<EtcdResponse, EtcdError>) -> Void) {
        // Nothing is written, so that no lease ends before its time.
        completion(etcd.run { $0.run(transaction, now: 0) } ?? .failure(.noResponse("etcd is away")))
    }

    func watch(
        _ prefix: String, from revision: Int64, receive: @escaping (EtcdWatchReport) -> Void
    ) -> any EtcdWatch { SimulatedEtcdWatch(prefix, from: revision, receive) }

    func makeLease(seconds: Int, completion: @escaping (Result<Int64, EtcdError>) -> Void) {}
    func renewLease(_ lease: Int64, completion: @escaping (Result<Int, EtcdError>) -> Void) {}
    func endLease(_ lease: Int64) {}
    func compact(before revision: Int64) {}
    func readUsage(completion: @escaping (Result<EtcdUsage, EtcdError>) -> Void) {}
    func schedule(afterMilliseconds wait: Int64, _ action: @escaping () -> Void) { scheduled.append(action) }
}

private final class SimulatedEtcdWatch: EtcdWatch {
    let prefix: String
    var next: Int64
    let receive: (EtcdWatchReport) -> Void
    private(set) var isOpen = true

    init(_ prefix: String, from revision: Int64, _ receive: @escaping (EtcdWatchReport) -> Void) {
        self.prefix = prefix
        next = revision
        self.receive = receive
    }

    func cancel() { isOpen = false }
}
