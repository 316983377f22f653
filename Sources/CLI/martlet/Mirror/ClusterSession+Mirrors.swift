import Admin
import ArgumentParsing
import KafkaClientCore
import KafkaMessages
import KafkaProtocol
import Mirroring
import PlainText
import Runtime

extension ClusterSession {
    /// How often a command that waits asks for the status.
    static let mirrorInterval = Interval.milliseconds(200)

    /// Runs a command that only Martlet's brokers can serve.
    static func runOnMirrors(_ options: ConnectionOptions, _ body: @escaping (ClusterSession) -> Void) throws {
        try run(options) { session in
            session.admin.mirrors.areSupported(
                completion: session.orFail { hasMirrors in
                    if hasMirrors { return body(session) }
                    session.refuse(
                        "mirrors run in Martlet's brokers, and \(options.bootstrap.argumentText) is not one of them",
                        advice:
                            "--bootstrap names Martlet, and --from the source. 'martlet mirror run' copies into Apache Kafka."
                    )
                })
        }
    }

    /// Sends a command, and goes on with the mirrors that the response describes.
    func send(_ command: MirrorCommand, then: @escaping ([MirrorStatus]) -> Void) {
        client.admin.mirrors.send(
            command, doing: command.name.isEmpty ? "asking for mirrors" : "mirror \(command.name)",
            completion: orFail(then))
    }

    /// Asks for a mirror's status again and again, until `isDone` says so.
    func watch(mirror name: String, _ isDone: @escaping (MirrorStatus) -> Bool) {
        send(MirrorCommand(.describe, name)) { [self] mirrors in
            if let status = mirrors.first, isDone(status) { return }
            eventLoop.schedule(after: ClusterSession.mirrorInterval) { [self] in watch(mirror: name, isDone) }
        }
    }

    /// Has the mirror compare topics, rules, schemas and groups, and goes on with what it has found.
    func synchronize(mirror name: String, then: @escaping (MirrorStatus) -> Void) {
        send(MirrorCommand(.synchronize, name)) { [self] _ in
            watch(mirror: name) { status in
                guard status.roundAgeMs >= 0 || status.mirrorState != .running else { return false }
                then(status)
                return true
            }
        }
    }

    /// Creates a mirror, and waits for its first round. If that finds no source, the mirror is deleted again, and the command fails.
    func create(_ mirror: NewMirror, then: @escaping (MirrorStatus) -> Void) {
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
                        return then(status)
                    }
                    send(MirrorCommand(.delete, mirror.name)) { [self] _ in
                        refuse(
                            "no mirror was created: \(problem)", advice: ClusterSession.advice(onFirstRound: problem))
                    }
                }
            }(result)
        }
    }

    /// What to do about the problem that keeps a new mirror from copying.
    static func advice(onFirstRound problem: String) -> String {
        if problem.hasPrefix("schemas") { return "--no-schemas copies the rest without them." }
        guard problem.hasPrefix("the source") else { return "Correct that, and try again." }
        return "The brokers of this cluster must reach those of the source; --from-config FILE has TLS and the login.\n"
            + "There the user needs READ and DESCRIBE_CONFIGS on the topics, and DESCRIBE on the groups."
    }

    /// Prints an error with advice, and ends the command.
    func refuse(_ reason: String, advice: String) {
        terminal.writeError("\(terminal.errorStyle.red("error")): \(reason.printable)\n\(advice)\n")
        finish(.failure)
    }
}
