import MartletAdminCore
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirroring
import MartletRuntime
import MartletServerAdmin

/// What a tool for mirrors runs on: a client of the target, and the callbacks by which the tool reports.
package final class MirrorSession {
    package enum Event {
        /// A line for the user.
        case message(String)
        /// What the tool waits for at present; empty for nothing.
        case waiting([String])
        /// Replaces the progress that was reported before.
        case progress(String)
        /// The last progress holds no more.
        case progressEnded
        /// The tool begins to read the source's records, which `recordsRead` counts.
        case readingBegan
        case recordsRead(Int)
        /// From now on an interrupt is to call this.
        case interruptible(() -> Void)
    }

    /// Why a tool has ended without a result.
    package enum Failure {
        case target(ClientError)
        case source(ClientError)
        case refusal(String, advice: String)
        /// A second interrupt has ended the wait for an orderly end.
        case interrupted
    }

    /// How often a tool that waits requests the status.
    private static let pollInterval = Interval.milliseconds(200)

    package let client: Client
    package let loop: SocketClientLoop
    let eventLoop: EventLoop
    /// Completes a suggested command.
    package let hint: (String) -> String
    let report: (Event) -> Void
    let fail: (Failure) -> Void

    package init(
        client: Client, loop: SocketClientLoop, eventLoop: EventLoop, hint: @escaping (String) -> String,
        report: @escaping (Event) -> Void, fail: @escaping (Failure) -> Void
    ) {
        self.client = client
        self.loop = loop
        self.eventLoop = eventLoop
        self.hint = hint
        self.report = report
        self.fail = fail
    }

    package func refuse(_ reason: String, advice: String) { fail(.refusal(reason, advice: advice)) }

    /// Returns a completion of a call to the target that continues with `body`, or fails the session.
    package func orFail<Value>(_ body: @escaping (Value) -> Void) -> AdminCompletion<Value> {
        { [fail] result in
            switch result {
            case .success(let value): body(value)
            case .failure(let error): fail(.target(error))
            }
        }
    }

    /// A client of the source. The session fails if the source refuses its certificate or its login.
    package func connect(to addresses: [BrokerAddress], security: LinkSecurity, of mirror: String) -> Client {
        var configuration = client.configuration
        configuration.bootstrapServers = addresses
        configuration.clientId = "martlet-mirror-\(mirror)"
        let source = Client(
            loop: loop.secured(by: security), configuration: configuration,
            seed: .random(in: 0 ... .max))
        source.onRefusal = { [fail, weak source] error in
            fail(.source(error))
            source?.close()
        }
        return source
    }

    /// Sends a command, and goes on with the mirrors that the response describes.
    package func send(_ command: MirrorCommand, completion: @escaping ([MirrorStatus]) -> Void) {
        client.admin.mirrors.send(
            command, doing: command.name.isEmpty ? "requesting mirrors" : "mirror \(command.name)",
            completion: orFail(completion))
    }

    /// Requests a mirror's status again and again, until `isDone` says so.
    func watch(mirror name: String, _ isDone: @escaping (MirrorStatus) -> Bool) {
        send(MirrorCommand(.describe, name)) { [self] mirrors in
            if let status = mirrors.first, isDone(status) { return }
            eventLoop.schedule(after: MirrorSession.pollInterval) { [self] in watch(mirror: name, isDone) }
        }
    }

    /// Has the mirror compare topics, rules, schemas and groups, and goes on with what it has found.
    package func synchronize(mirror name: String, completion: @escaping (MirrorStatus) -> Void) {
        send(MirrorCommand(.synchronize, name)) { [self] _ in
            watch(mirror: name) { status in
                guard status.roundAgeMs >= 0 || status.mirrorState != .running else { return false }
                completion(status)
                return true
            }
        }
    }

    /// Creates a mirror, and waits for its first round. If that finds no source, the mirror is deleted again, and the session fails.
    package func create(_ mirror: NewMirror, completion: @escaping (MirrorStatus) -> Void) {
        let command = MirrorCommand(.create, mirror.name, settings: mirror.settings.texts)
        client.admin.mirrors.send(command, doing: "creating a mirror") { [self] result in
            if case .failure(let error) = result, error.code == .broker(.duplicateResource) {
                return refuse(
                    "\(error)",
                    advice: "Choose another --name, or change it by '\(hint("martlet mirror alter \(mirror.name)"))'.")
            }
            orFail { [self] _ in
                synchronize(mirror: mirror.name) { [self] status in
                    guard let problem = status.problem, status.topics.allSatisfy(\.isPromoted) else {
                        return completion(status)
                    }
                    send(MirrorCommand(.delete, mirror.name)) { [self] _ in
                        refuse(
                            "no mirror was created: \(problem)", advice: MirrorSession.advice(onFirstRound: problem))
                    }
                }
            }(result)
        }
    }

    /// What to do about the problem that keeps a new mirror from mirroring.
    package static func advice(onFirstRound problem: String) -> String {
        if problem.hasPrefix("schemas") { return "--no-schemas mirrors the rest without them." }
        guard problem.hasPrefix("the source") else { return "Correct that, and try again." }
        return "The brokers of this cluster must reach those of the source; --from-config FILE has TLS and the login.\n"
            + "There the user needs READ and DESCRIBE_CONFIGS on the topics, and DESCRIBE on the groups."
    }
}

/// A mirror that is to be created.
package struct NewMirror {
    package let name: String
    package let settings: MirrorSettings

    package init(name: String, settings: MirrorSettings) {
        self.name = name
        self.settings = settings
    }
}
