import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletPlainText
import MartletRuntime

/// Makes a check of the cluster once, or until it passes. It has a deadline, and no response means no.
final class RepeatedCheck {
    typealias Request = (ClusterAdmin, @escaping AdminCompletion<CheckClusterResponse>) -> Void

    static let waitHelp = "It gives up after --timeout, or else after 30 minutes."
    private static let defaultWait = Interval.seconds(30 * 60)
    private static let interval = Interval.seconds(1)

    private let session: ClusterSession
    private let repeats: Bool
    private let request: Request
    private let notice: WaitNotice
    /// nil unless the check is under way.
    private var completion: ((CheckClusterResponse) -> Void)?
    private var latest = CheckClusterResponse(unknownBecause: "no broker has responded in time")

    /// Makes the check in a session of its own, where `--timeout` limits the whole of it.
    ///
    /// - Parameter completion: gets the last response, and has to finish the session.
    static func run(
        _ options: ClusterOptions, repeats: Bool, request: @escaping Request,
        completion: @escaping (ClusterSession, CheckClusterResponse) -> Void
    ) throws {
        let limit = repeats && !options.$timeout.isGiven ? defaultWait : .seconds(Int64(options.timeout))
        // One silent broker must not use up the whole time.
        options.timeout = min(options.timeout, ClusterOptions().timeout)
        try ClusterSession.run(options) { session in
            RepeatedCheck(session, repeats: repeats, request: request).start(within: limit) { completion(session, $0) }
        }
    }

    init(_ session: ClusterSession, repeats: Bool, request: @escaping Request) {
        self.session = session
        self.repeats = repeats
        self.request = request
        notice = WaitNotice(session.terminal)
    }

    /// - Parameter completion: gets the last response. A refusal by a broker ends the session instead.
    func start(within limit: Interval, completion: @escaping (CheckClusterResponse) -> Void) {
        self.completion = completion
        session.eventLoop.schedule(after: limit, end)
        attempt()
    }

    private func attempt() {
        request(session.admin.cluster) { [self] result in
            guard completion != nil, !session.hasFinished else { return }
            switch result {
            case .success(let response): latest = response
            case .failure(let error) where error.code == .unsupportedVersion:
                latest = CheckClusterResponse(unknownBecause: "no running broker has a version with this check")
            case .failure(let error) where error.isOfConnection:
                latest = CheckClusterResponse(unknownBecause: "\(error)")
            case .failure(let error): return session.fail(error)
            }
            guard repeats, !latest.obstacles.isEmpty else { return end() }
            notice.show(latest.reasons)
            session.eventLoop.schedule(after: Self.interval, attempt)
        }
    }

    private func end() {
        guard let completion else { return }
        self.completion = nil
        completion(latest)
    }
}

extension CheckClusterResponse {
    fileprivate init(unknownBecause reason: String) {
        self.init(obstacles: [Obstacle(code: "cluster.unknown", reason: reason, remaining: 1)])
    }

    var reasons: [String] { obstacles.map(\.reason.onOneLine) }
}
