import Glibc
import MartletArgumentParsing
import MartletBroker
import MartletBrokerCore
import MartletCommandSession
import MartletConfiguration
import MartletLogging
import MartletOfflineTools
import MartletPlainText
import MartletProtobufSchemas
import MartletRuntime
import MartletServerEnvironment

/// Runs a broker until SIGTERM, SIGINT or SIGHUP, then stops it cleanly.
///
/// - Parameter logFormat: the format of log lines, and of the error if the broker does not start.
/// - Throws: the exit status of the process, unless it is success.
func serve(_ options: BrokerOptions, isEphemeral: Bool, readyFile: String?, logFormat: LogFormat) throws {
    let parent = isEphemeral ? getppid() : nil
    ProcessSetup.tuneAllocator()
    ProtobufIsolation.enable()
    // Records, credentials and the audit are not for the other users of the machine.
    umask(umask(0) | 0o007)
    _ = ProcessSetup.raiseDescriptorLimit()
    ProcessSetup.block(endingSignals)
    // The sink's thread has to begin with the signals blocked.
    let fileSink = isStandardErrorAFile ? try FileLogSink(FileDescriptorSink.standardError) : nil
    if let fileSink { LogSystem.shared.setSink(fileSink) }
    defer { fileSink?.flush() }
    if parent == 1 {
        log.warning("the parent is process 1: if the real one has ended already, only a signal stops the broker")
    }
    let manager = ServiceManager()
    do {
        var input = try options.configurationInput(log: log)
        let directory = isEphemeral ? try EphemeralDirectory.create(for: &input) : nil
        defer { directory?.remove() }
        let report = ReadyReport(style: isEphemeral ? .json : options.kafkaEnv ? .container : .text, file: readyFile)
        try run(BrokerConfiguration(input), manager, report, until: parent)
    } catch let error as StartupError where error.kind == .interrupted {
        log.info("stopped before the broker had started")
    } catch {
        let failure = ServerFailure(error)
        failure.report(as: logFormat)
        notify { () throws(SystemError) in try manager.hasFailed(failure.reasons[0]) }
        throw failure.exitCode
    }
}

/// Whether the error stream is a regular file, and not a pipe, a socket or a terminal.
private var isStandardErrorAFile: Bool {
    var status = stat()
    let result = fstat(STDERR_FILENO, &status)
    return result == 0 && status.st_mode & S_IFMT == S_IFREG
}

/// - Parameter parent: the broker stops when this process is no longer its parent.
private func run(
    _ configuration: BrokerConfiguration, _ manager: ServiceManager, _ report: ReadyReport, until parent: pid_t?
) throws {
    report.withdraw()
    if let refusal = SecurityFolder.refusal(of: configuration) { throw ForgottenSecurity(description: refusal) }
    log.info("starting", metadata: ["version": "\(Version.text)"])
    notify(manager.isOpening)
    let interruption = StartInterruption()
    let end = try Rendezvous<Bool>()
    let signals = try EventLoop.start(name: "signals") { loop in
        awaitSignal(on: loop, interruption, end)
        if let parent { awaitEnd(of: parent, on: loop) }
    }
    defer {
        signals.stop()
        signals.join()
    }
    let server = try BrokerServer.start(
        configuration, build: Version.build, interruption: interruption, failed: { _ in kill(getpid(), SIGTERM) })
    let open = configuration.openListeners().map(\.name)
    for endpoint in server.endpoints where open.contains(endpoint.name) && !isLoopback(endpoint) {
        log.warning(
            "every client that can connect may do everything: see 'martlet secure'",
            metadata: ["listener": "\(endpoint)"])
    }
    notify { () throws(SystemError) in try manager.isReady(on: server.endpoints.map(\.description)) }
    report.publish(server, configuration)
    _ = end.wait()
    report.withdraw()
    notify(manager.isStopping)
    server.stop()
    if let failure = server.failure { throw failure }
}

/// The data directory was prepared by `martlet secure`, and the broker was started without those settings.
private struct ForgottenSecurity: Error, CustomStringConvertible {
    let description: String
}

/// Why the broker did not start, or ended.
private struct ServerFailure {
    /// Never empty.
    let reasons: [String]
    let exitCode: ExitCode
    /// Another process is the broker with this id. The systemd unit does not restart the broker after this status.
    private static let sameIdentity = ExitCode.distinctOutcome

    init(_ error: any Error) {
        switch error {
        case let problems as ConfigurationProblems:
            reasons = problems.problems.map(\.description)
            exitCode = .usage
        case let error as ForgottenSecurity:
            reasons = [error.description]
            exitCode = .usage
        case let error as UnreadableFile:
            reasons = ["--config: \(error)"]
            exitCode = .usage
        case let error as StartupError where error.kind == .configuration:
            reasons = [error.description]
            exitCode = .usage
        case let error as StartupError where error.kind == .identity:
            reasons = [error.description]
            exitCode = ServerFailure.sameIdentity
        default:
            reasons = ["\(error)"]
            exitCode = .failure
        }
    }

    /// Prints the reasons: as text, or as JSON log lines if that is the log format.
    func report(as format: LogFormat) {
        switch format {
        case .text:
            let terminal = Terminal.current()
            terminal.writeError("\(terminal.errorStyle.red("error")): \(reasons.joined(separator: "\n"))\n")
        case .json:
            for reason in reasons { log.critical(reason) }
        }
    }
}

/// Sends a message to the service manager. An error is only logged; the broker continues.
private func notify(_ send: () throws(SystemError) -> Void) {
    do throws(SystemError) {
        try send()
    } catch {
        log.warning("the broker's state could not be reported to the service manager", metadata: ["error": "\(error)"])
    }
}

private let log = Logger(label: "martlet")

/// Whether only clients on this machine can connect to the listener.
private func isLoopback(_ endpoint: BoundListener) -> Bool {
    let addresses = try? HostPort(host: endpoint.host, port: endpoint.port).resolve()
    return addresses?.allSatisfy(\.isLoopback) ?? false
}

private let endingSignals = [SIGTERM, SIGINT, SIGHUP]

/// Waits for the first signal that asks the broker to stop. The signal also ends a start that waits for etcd.
private func awaitSignal(on eventLoop: EventLoop, _ interruption: StartInterruption, _ arrived: Rendezvous<Bool>) {
    let end = { (_: Int32) in
        interruption.interrupt()
        arrived.put(true)
        eventLoop.stop()
    }
    do throws(SystemError) { try eventLoop.onSignal(endingSignals, end) } catch { end(0) }
}

/// The kernel's signal for this (PR_SET_PDEATHSIG) would come as soon as the parent's thread ends that has started the broker.
private func awaitEnd(of parent: pid_t, on eventLoop: EventLoop) {
    if getppid() == parent {
        eventLoop.schedule(after: .milliseconds(200)) { awaitEnd(of: parent, on: eventLoop) }
    } else {
        kill(getpid(), SIGTERM)
    }
}
