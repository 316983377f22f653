import MartletEtcdGateway
import MartletEtcdStore
import MartletHTTPClient
import MartletMetadata
import MartletRuntime
import MartletTestSupport
import Testing

/// A metadata log over the gateway, its follower, and what it has proposed.
final class GatewayBroker {
    let log: EtcdMetadataLog
    let follower = MetadataFollower()
    private(set) var stored: [String] = []
    private let eventLoop: EventLoop

    init(
        _ eventLoop: EventLoop, _ client: HTTPClient, _ address: EtcdAddress, user: EtcdUser? = nil,
        caughtUp: @escaping () -> Void
    ) {
        self.eventLoop = eventLoop
        var settings = EtcdGateway.Settings(address: address)
        settings.user = user
        log = EtcdMetadataLog(
            EtcdGateway(client, settings: settings), timers: EventLoopTimers(eventLoop),
            random: ProcessRandomNumberGenerator(),
            settings: .init(prefix: address.prefix))
        log.follow(follower.receive, caughtUp: caughtUp)
    }

    /// Runs `completion` when the follower has every entry. An empty proposal is overtaken by the first entry that was missing, not the last.
    func catchUp(completion: @escaping () -> Void) {
        log.propose([], behind: follower.newestEntry, now: 0) { [self] outcome in
            if outcome == .overtaken { catchUp(completion: completion) } else { completion() }
        }
    }

    /// Stores these values one after the other. A decision that was overtaken is made again.
    func store(_ values: [String], completion: @escaping () -> Void) {
        guard let value = values.first else { return completion() }
        let record = MetadataRecord.configuration(ConfigurationRecord(resource: .topic("t"), key: "k", value: value))
        log.propose([record], behind: follower.newestEntry, now: eventLoop.wallTime) { [self] outcome in
            switch outcome {
            case .overtaken: store(values, completion: completion)
            case .stored:
                stored.append(value)
                store(Array(values.dropFirst()), completion: completion)
            case .refused, .failed:
                Issue.record("\(value.prefix(20)): \(outcome)")
                completion()
            }
        }
    }
}

/// Runs `body` on an event loop with an HTTP client, until it calls `done`.
func runOnShard(
    timeoutSeconds: Int64 = 90,
    _ body: (_ eventLoop: EventLoop, _ client: HTTPClient, _ done: @escaping () -> Void) -> Void
) throws {
    try EventLoop.run { eventLoop in
        eventLoop.schedule(after: .seconds(timeoutSeconds)) {
            Issue.record("the test does not end")
            eventLoop.stop()
        }
        guard let client = try? HTTPClient(on: eventLoop) else {
            Issue.record("libcurl is missing")
            return eventLoop.stop()
        }
        body(eventLoop, client) {
            client.close()
            eventLoop.stop()
        }
    }
}
