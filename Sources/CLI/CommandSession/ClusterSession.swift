import Glibc
import MartletAdminCore
import MartletArgumentParsing
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletPlainText
import MartletRuntime

/// The connection of one command to a cluster: an event loop on the main thread, a client, and the exit status.
package final class ClusterSession {
    private static let interrupts = [SIGINT, SIGTERM]

    package let eventLoop: EventLoop
    package let loop: SocketClientLoop
    package let client: Client
    package let terminal: Terminal
    /// Threads for blocking calls: name resolution and reading standard input.
    package let pool: BlockingPool
    /// Called on SIGINT and SIGTERM. If nil, the command ends at once.
    package var onInterrupt: (() -> Void)?
    /// The number of the last of those signals that has arrived.
    package private(set) var lastSignal: Int32?
    /// Called before an error is printed.
    var beforeError: (() -> Void)?
    private let options: ClusterOptions
    private var exitCode = ExitCode.success
    private var hasOutputFailed = false
    package private(set) var hasFinished = false
    private var isRefused = false
    private let outage: OutageNotice

    private init(
        _ options: ClusterOptions, createsTopics: Bool, _ eventLoop: EventLoop, _ pool: BlockingPool,
        _ terminal: Terminal
    ) {
        self.eventLoop = eventLoop
        self.pool = pool
        self.terminal = terminal
        self.options = options
        loop = SocketClientLoop(eventLoop: eventLoop, loginPool: pool, security: options.settings.security)
        var configuration = options.clientConfiguration
        configuration.allowAutoTopicCreation = createsTopics
        client = Client(loop: loop, configuration: configuration, seed: .random(in: 0 ... .max))
        outage = OutageNotice(options, eventLoop: eventLoop, terminal: terminal)
        client.onConnectionChange = outage.connectionChanged
        client.onRefusal = { [weak self] in self?.refused($0) }
    }

    package var admin: AdminClient { client.admin }

    /// The addresses whose last connection has failed.
    package var failingAddresses: Set<BrokerAddress> { outage.failingAddresses }

    /// Whether a signal has arrived for which `onInterrupt` is still to be called.
    package var isInterruptPending: Bool {
        var pending = sigset_t()
        sigpending(&pending)
        return Self.interrupts.contains { sigismember(&pending, $0) == 1 }
    }

    /// Runs `body`, then the loop until `finish` is called.
    ///
    /// - Parameter createsTopics: whether brokers may create a missing topic when it is first used, if they are
    ///   configured to do so.
    /// - Throws: the `ExitCode` given to `finish`, unless it is success.
    package static func run(
        _ options: ClusterOptions, createsTopics: Bool = false, _ body: (ClusterSession) -> Void
    ) throws {
        ProcessSetup.ignoreBrokenPipes()
        ProcessSetup.block(interrupts)
        let pool = try BlockingPool(name: "input", threads: 2)
        var session: ClusterSession?
        var signalError: SystemError?
        try EventLoop.run { eventLoop in
            let opened = ClusterSession(options, createsTopics: createsTopics, eventLoop, pool, .current())
            session = opened
            do throws(SystemError) {
                try eventLoop.onSignal(interrupts) { opened.interrupted(by: $0) }
            } catch {
                signalError = error
            }
            body(opened)
        }
        if let signalError { throw signalError }
        if let session, session.exitCode != .success { throw session.exitCode }
    }

    /// Writes to standard output. An error is printed only once, and the command ends with status 1.
    ///
    /// - Returns: false if nothing more can be written.
    @discardableResult
    package func write(_ bytes: [UInt8]) -> Bool {
        do throws(OutputError) {
            try terminal.write(bytes)
            return true
        } catch .closed {
            return false
        } catch {
            if !hasOutputFailed { terminal.writeError("\(terminal.errorStyle.red("error")): \(error)\n") }
            hasOutputFailed = true
            return false
        }
    }

    @discardableResult
    package func write(_ text: String) -> Bool { write(Array(text.utf8)) }

    /// Closes the client and ends the command with this status.
    package func finish(_ code: ExitCode = .success) {
        if isRefused { return }
        exitCode = hasOutputFailed && code == .success ? .failure : code
        hasFinished = true
        client.close()
        eventLoop.stop()
    }

    /// Prints an error with advice, and ends the command. The end of the client, which fails all that was asked, is no error.
    package func fail(_ error: ClientError) {
        if hasFinished { return }
        report(error)
        finish(.failure)
    }

    /// Makes a call, and continues with its result. An error ends the command.
    package func call<Value>(
        _ call: (@escaping AdminCompletion<Value>) -> Void, _ completion: @escaping (Value) -> Void
    ) {
        call(orFail(completion))
    }

    /// Returns a completion that continues with `body`, or fails the command.
    package func orFail<Value>(_ body: @escaping (Value) -> Void) -> (Result<Value, ClientError>) -> Void {
        { result in
            switch result {
            case .success(let value): body(value)
            case .failure(let error): self.fail(error)
            }
        }
    }

    /// Prints why the command does nothing, and ends it.
    package func refuse(_ reason: String, _ advice: String?, status: ExitCode = .failure) {
        terminal.writeError("\(terminal.errorStyle.red("error")): \(reason)\n")
        if let advice { terminal.writeError("\(advice)\n") }
        finish(status)
    }

    /// Prints an error with advice.
    ///
    /// - Parameter remark: printed directly after the error.
    package func report(_ error: ClientError, _ remark: String = "") {
        if isRefused { return }
        beforeError?()
        let style = terminal.errorStyle
        terminal.writeError("\(style.red("error")): \(error)\(remark)\n")
        if let advice = advice(on: error) { terminal.writeError("\(advice)\n") }
    }

    /// Ends a command that has printed what it could find out. It fails if there are reasons why that is incomplete.
    package func finish(lacking problems: [some CustomStringConvertible]) {
        for text in Set(problems.map(\.description)).sorted() {
            terminal.writeError("\(terminal.errorStyle.red("error")): \(text.onOneLine)\n")
        }
        finish(problems.isEmpty ? .success : .failure)
    }

    /// Prints why the output may be incomplete.
    package func warn(_ problems: [some CustomStringConvertible]) {
        for text in Set(problems.map(\.description)).sorted() { terminal.warn(text) }
    }

    /// Returns a command line that uses the same cluster, to suggest it to the user.
    package func hint(_ command: String) -> String { options.hint(command) }

    /// Ends the command, whatever it makes of the requests that fail with that.
    private func refused(_ error: ClientError) {
        report(error)
        exitCode = .failure
        hasFinished = true
        isRefused = true
        client.close()
        eventLoop.stop()
    }

    private func interrupted(by signal: Int32) {
        lastSignal = signal
        if let onInterrupt { return onInterrupt() }
        finish(.interrupted)
    }

    private func advice(on error: ClientError) -> String? {
        if error.isOfConnection, let address = outage.unreachedAddress {
            return """
                The cluster at \(options.bootstrap.argumentText) tells clients to connect to \("\(address)".onOneLine), where no \
                broker responds. If that broker runs, it is cut off from the others, or its --advertise \
                (advertised.listeners) is wrong for this machine; '\(hint("martlet doctor"))' checks both.
                """
        }
        switch error.code {
        case .disconnected, .timedOut:
            return """
                Is a broker running at \(options.bootstrap.argumentText)? Name another with --bootstrap HOST:PORT, or start \
                one: martlet server --listen localhost:9092 --data ./data
                A secured broker needs --command-config FILE, or --profile NAME.
                """
        case .refused:
            return "TLS and the login are set by --command-config FILE, or by a profile: see 'martlet profile --help'."
        case .broker(.topicAuthorizationFailed), .broker(.groupAuthorizationFailed),
            .broker(.clusterAuthorizationFailed),
            .broker(.transactionalIdAuthorizationFailed):
            return """
                The cluster's ACLs do not allow this user that. An administrator sees why by 'martlet acl explain', and \
                allows it by 'martlet acl grant'. The broker's audit, or else its log, names the missing \
                permission.
                """
        case .broker(.kafkaStorageError) where "\(error)".contains("etcd"):
            return "Stop no broker while etcd cannot be used. '\(hint("martlet doctor"))' says what is wrong with it."
        case .broker(.kafkaStorageError):
            return "The broker's log has the reason; 'martlet doctor' on the broker's machine can find it, too."
        case .broker(.unknownTopicOrPartition):
            return """
                '\(hint("martlet topic list"))' shows the existing topics, \
                '\(hint("martlet topic create NAME"))' creates one.
                """
        case .broker(.topicAlreadyExists):
            return "'martlet topic create' accepts an existing topic with --if-not-exists."
        case .broker(.messageTooLarge):
            return """
                The record is larger than the topic's max.message.bytes; raise it with \
                '\(hint("martlet config set --topic NAME max.message.bytes=BYTES"))'.
                """
        case .broker(.invalidRecord) where "\(error)".contains("does not begin with a schema id"):
            return "The topic validates schemas: give JSON, and add --schema TOPIC-value or --key-schema TOPIC-key."
        case .broker(.offsetOutOfRange):
            return "Start elsewhere: --from beginning, --from end, or a time."
        case .broker(.groupIdNotFound):
            return "'\(hint("martlet group list"))' shows the existing groups."
        case .broker(.transactionalIdNotFound):
            return "'\(hint("martlet txn list --all"))' shows the existing ids. For a topic, use --topic."
        case .broker(.unstableOffsetCommit):
            return "An open transaction has offsets of this group; '\(hint("martlet txn list"))' shows whose it is."
        case .broker(.concurrentTransactions):
            return "Try again later. '\(hint("martlet txn find-hanging"))' shows whether a transaction hangs."
        case .broker(.producerFenced), .broker(.invalidProducerEpoch), .broker(.invalidTxnState):
            return """
                The transaction took longer than its timeout (--transaction-timeout), another producer uses the same \
                transactional id, or 'martlet txn abort' ended it.
                """
        case .broker(.nonEmptyGroup), .broker(.groupSubscribedToTopic):
            return """
                Stop its members first; '\(hint("martlet group describe"))' shows them. For a queue, also stop its HTTP \
                workers, and wait until their locks have ended.
                """
        case .broker(.invalidReplicationFactor):
            return """
                Each replica needs a broker of its own; '\(hint("martlet cluster brokers"))' shows them. Add one, or create \
                the topic with a lower --replication-factor.
                """
        default: return nil
        }
    }
}

extension Terminal {
    package func warn(_ text: String) { writeError("\(errorStyle.yellow("warning")): \(text.onOneLine)\n") }
}
