import Glibc
import MartletAdminCore
import MartletArgumentParsing
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletPlainText
import MartletRuntime

/// The connection of one command to a cluster: a client, and an event loop that runs on the main thread while the command waits.
package final class ClusterSession {
    private static let interrupts = [SIGINT, SIGTERM]

    package let eventLoop: EventLoop
    package let loop: SocketClientLoop
    package let client: Client
    package let terminal: Terminal
    /// Threads for blocking calls: name resolution and reading standard input.
    package let pool: BlockingPool
    /// Called on SIGINT and SIGTERM. If nil, the present wait throws `Interruption`.
    package var onInterrupt: (() -> Void)?
    /// The number of the last of those signals that has arrived.
    package private(set) var lastSignal: Int32?
    /// Called before an error is printed.
    var beforeError: (() -> Void)?
    private let options: ClusterOptions
    private let stepper: SteppedEventLoop
    /// What every wait throws after an interrupt or a refused login. It decides the exit status, too.
    private var ending: (any Error)?
    private var isWaiting = false
    private var hasOutputFailed = false
    private var isRefused = false
    /// Whether the command is over, and its client closed. Callbacks still come then, for what was unfinished.
    package private(set) var isClosed = false
    private let outage: OutageNotice

    private init(
        _ options: ClusterOptions, createsTopics: Bool, _ stepper: SteppedEventLoop, _ pool: BlockingPool,
        _ terminal: Terminal
    ) {
        self.stepper = stepper
        eventLoop = stepper.eventLoop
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

    /// Runs a command in a new session. A `ClientError` or a `CommandFailure` that it throws is printed with advice.
    ///
    /// - Parameter createsTopics: whether brokers may create a missing topic when it is first used, if they are
    ///   configured to do so.
    /// - Throws: an `ExitCode` for those errors, an interrupt, a refused login or failed output. Other errors pass unchanged.
    package static func run<Value>(
        _ options: ClusterOptions, createsTopics: Bool = false, _ body: (ClusterSession) throws -> Value
    ) throws -> Value {
        ProcessSetup.ignoreBrokenPipes()
        ProcessSetup.block(interrupts)
        let pool = try BlockingPool(name: "input", threads: 2)
        let session = ClusterSession(options, createsTopics: createsTopics, try SteppedEventLoop(), pool, .current())
        defer {
            session.closeClient()
            session.outage.resume()
            session.stepper.end()
        }
        do {
            try session.eventLoop.onSignal(interrupts, session.received(signal:))
            let value = try body(session)
            if let ending = session.ending { throw ending }
            if session.hasOutputFailed { throw ExitCode.failure }
            return value
        } catch {
            throw session.explain(session.ending ?? error)
        }
    }

    /// Starts an operation, and runs the event loop until the operation has called its completion. Later calls of that are ignored.
    ///
    /// It returns after the tick has ended, so the value must own its bytes. A callback must not wait.
    ///
    /// - Throws: `Interruption` after a signal, and `ExitCode.failure` after a refused login. No operation starts after those.
    package func wait<Value>(_ operation: (@escaping (Value) -> Void) -> Void) throws -> Value {
        precondition(!isWaiting, "an event loop cannot begin a tick within a tick")
        if let ending { throw ending }
        isWaiting = true
        defer { isWaiting = false }
        outage.resume()
        var result: Value?
        operation { [self] value in
            guard result == nil, ending == nil else { return }
            result = .some(value)
            outage.pause()
        }
        stepper.run { result != nil || ending != nil }
        if let result { return result }
        guard let ending else { preconditionFailure("a wait ends only with a result or with the session") }
        throw ending
    }

    /// Makes the present wait, and all later ones, throw `Interruption`.
    package func interrupt() {
        if ending == nil { ending = Interruption() }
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

    /// Ends a command that has printed what it could find out, if there are reasons why that is incomplete. It prints them.
    package func failIfIncomplete(because problems: [some CustomStringConvertible]) throws(ExitCode) {
        for text in Set(problems.map(\.description)).sorted() {
            terminal.writeError("\(terminal.errorStyle.red("error")): \(text.onOneLine)\n")
        }
        guard problems.isEmpty else { throw .failure }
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
        isRefused = true
        ending = ExitCode.failure
        closeClient()
    }

    private func closeClient() {
        isClosed = true
        client.close()
    }

    private func received(signal: Int32) {
        lastSignal = signal
        if let onInterrupt { return onInterrupt() }
        interrupt()
    }

    /// Prints the error that has ended a command, and returns the exit status. An error of another kind is returned as it is.
    private func explain(_ error: any Error) -> any Error {
        switch error {
        case let error as ClientError:
            report(error)
            return ExitCode.failure
        case let failure as CommandFailure:
            beforeError?()
            terminal.writeError("\(terminal.errorStyle.red("error")): \(failure.reason)\n")
            if let advice = failure.advice { terminal.writeError("\(advice)\n") }
            return failure.status
        case is Interruption: return ExitCode.interrupted
        default: return error
        }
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
