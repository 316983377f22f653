import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletMirrorTools
import MartletPlainText
import MartletServerAdmin

extension ClusterSession {
    /// Runs a command that only Martlet's brokers can serve.
    static func runOnMirrors(_ options: ClusterOptions, _ body: @escaping (ClusterSession) -> Void) throws {
        try run(options) { session in
            session.admin.mirrors.areSupported(
                completion: session.orFail { hasMirrors in
                    if hasMirrors { return body(session) }
                    session.refuse(
                        "mirrors run in Martlet's brokers, and \(options.bootstrap.argumentText) is not one of them",
                        advice:
                            "--bootstrap names Martlet, and --from the source. 'martlet mirror run' mirrors into Apache Kafka."
                    )
                })
        }
    }

    /// A session for a tool, which prints what that reports and ends the command if it fails.
    func mirrorSession() -> MirrorSession {
        let notice = WaitNotice(terminal)
        var progress = ProgressLine(session: self, verb: "mirrored")
        func show(_ event: MirrorSession.Event) {
            switch event {
            case .message(let line):
                progress.clear()
                terminal.writeError(line + "\n")
            case .waiting(let reasons): notice.show(reasons, clearing: progress)
            case .progress(let text): progress.show(text)
            case .progressEnded: progress.clear()
            case .readingBegan: progress = ProgressLine(session: self, verb: "read from the source")
            case .recordsRead(let count): progress.count(count)
            case .interruptible(let handler): onInterrupt = handler
            }
        }
        return MirrorSession(client: client, loop: loop, eventLoop: eventLoop, hint: hint, report: show) {
            [self] failure in
            switch failure {
            case .target(let error): fail(error)
            case .source(let error): fail(atSource: error)
            case .refusal(let reason, let advice): refuse(reason, advice: advice)
            case .interrupted: finish(.interrupted)
            }
        }
    }

    /// Prints an error of the source with advice, and ends the command.
    private func fail(atSource error: ClientError) {
        let isOfAccess = error.isOfConnection || error.code == .refused
        refuse(
            "the source: \(error)",
            advice: isOfAccess
                ? "This machine must reach the source's brokers (--from); --from-config FILE has TLS and the login."
                : "The user of --from-config must be allowed to read the topics, and to describe their settings.")
    }

    /// Prints an error with advice, and ends the command.
    func refuse(_ reason: String, advice: String) {
        terminal.writeError("\(terminal.errorStyle.red("error")): \(reason.onOneLine)\n\(advice)\n")
        finish(.failure)
    }
}
