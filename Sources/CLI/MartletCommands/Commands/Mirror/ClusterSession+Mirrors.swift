import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletMirrorTools
import MartletMirroring
import MartletPlainText
import MartletServerAdmin

extension ClusterSession {
    /// Runs a command that only Martlet's brokers can serve.
    static func runOnMirrors(_ options: ClusterOptions, _ body: (ClusterSession) throws -> Void) throws {
        try run(options) { session in
            let hasMirrors = try session.call(session.admin.mirrors.areSupported)
            guard hasMirrors else {
                throw CommandFailure(
                    "mirrors run in Martlet's brokers, and \(options.bootstrap.argumentText) is not one of them",
                    advice:
                        "--bootstrap names Martlet, and --from the source. 'martlet mirror run' mirrors into Apache Kafka."
                )
            }
            try body(session)
        }
    }

    /// Sends a command, and returns the mirrors that the response describes.
    @discardableResult
    func send(_ command: MirrorCommand) throws -> [MirrorStatus] {
        try runMirrorTool { $0.send(command, completion: $1) }
    }

    /// Waits for the tool that `start` begins, prints what it reports, and throws its failure.
    func runMirrorTool<Value>(_ start: (MirrorSession, @escaping (Value) -> Void) -> Void) throws -> Value {
        try wait { (completion: @escaping (Result<Value, any Error>) -> Void) in
            let tool = mirrorSession { completion(.failure($0.commandError)) }
            start(tool) { completion(.success($0)) }
        }.get()
    }

    private func mirrorSession(fail: @escaping (MirrorSession.Failure) -> Void) -> MirrorSession {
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
        return MirrorSession(client: client, loop: loop, eventLoop: eventLoop, hint: hint, report: show, fail: fail)
    }
}

extension MirrorSession.Failure {
    fileprivate var commandError: any Error {
        switch self {
        case .target(let error): return error
        case .source(let error):
            let isOfAccess = error.isOfConnection || error.code == .refused
            return CommandFailure(
                "the source: \(error)".onOneLine,
                advice: isOfAccess
                    ? "This machine must reach the source's brokers (--from); --from-config FILE has TLS and the login."
                    : "The user of --from-config must be allowed to read the topics, and to describe their settings.")
        case .refusal(let reason, let advice): return CommandFailure(reason.onOneLine, advice: advice)
        case .interrupted: return ExitCode.interrupted
        }
    }
}
