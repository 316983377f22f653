import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletPlainText
import MartletRuntime

/// Makes a check of the cluster once, or until it passes. It has a deadline, and no response means no.
struct RepeatedCheck {
    static let waitHelp = "It gives up after --timeout, or else after 30 minutes."
    private static let defaultWait = Interval.seconds(30 * 60)
    private static let interval = Interval.seconds(1)

    let session: ClusterSession
    let repeats: Bool
    /// How long all attempts may take together.
    let limit: Interval

    /// Runs a command whose `--timeout` limits the whole check.
    static func inSession(_ options: ClusterOptions, repeats: Bool, _ body: (RepeatedCheck) throws -> Void) throws {
        let limit = repeats && !options.$timeout.isGiven ? defaultWait : .seconds(Int64(options.timeout))
        // One silent broker must not use up the whole time.
        options.timeout = min(options.timeout, ClusterOptions().timeout)
        try ClusterSession.run(options) { try body(RepeatedCheck(session: $0, repeats: repeats, limit: limit)) }
    }

    /// Returns the last response.
    ///
    /// - Throws: the refusal of a broker.
    func run(_ request: (@escaping AdminCompletion<CheckClusterResponse>) -> Void) throws -> CheckClusterResponse {
        let deadline = session.eventLoop.now + limit
        let notice = WaitNotice(session.terminal)
        var latest = CheckClusterResponse(unknownBecause: "no broker has responded in time")
        repeat {
            switch try session.wait(until: deadline, request) {
            case nil: return latest
            case .success(let response): latest = response
            case .failure(let error) where error.code == .unsupportedVersion:
                latest = CheckClusterResponse(unknownBecause: "no running broker has a version with this check")
            case .failure(let error) where error.isOfConnection:
                latest = CheckClusterResponse(unknownBecause: "\(error)")
            case .failure(let error): throw error
            }
            guard repeats, !latest.obstacles.isEmpty else { return latest }
            notice.show(latest.reasons)
            try session.sleep(until: min(session.eventLoop.now + Self.interval, deadline))
        } while session.eventLoop.now < deadline
        return latest
    }
}

extension CheckClusterResponse {
    fileprivate init(unknownBecause reason: String) {
        self.init(obstacles: [Obstacle(code: "cluster.unknown", reason: reason, remaining: 1)])
    }

    var reasons: [String] { obstacles.map(\.reason.onOneLine) }
}
