import MartletKafkaClientCore
import MartletKafkaConnections
import MartletRuntime

/// Prints on standard error when a command waits for brokers: once if no broker could be reached yet, once each time a
/// working connection is lost, and once when it is restored.
final class OutageNotice {
    private enum State {
        /// There was no working connection yet. Can become `connected`.
        case starting
        /// There is a working connection. Can become `lost`.
        case connected
        /// The connection was lost, and this was printed. Can become `connected`.
        case lost
    }

    private let terminal: Terminal
    private let bootstrap: String
    private let timeout: Int
    private var state = State.starting
    private var lastFailure: String?
    private let bootstrapAddresses: [BrokerAddress]
    private var reached: Set<BrokerAddress> = []
    /// An address that the cluster has advertised, and at which no broker has ever responded to this command.
    private(set) var unreachedAddress: BrokerAddress?
    private(set) var failingAddresses: Set<BrokerAddress> = []
    /// The changes since `pause`; nil if the notice is not paused.
    private var postponed: [ConnectionChange]?

    /// - Parameter shard: its timer prints the first notice on a terminal, if there is no connection after a second.
    init(_ options: ClusterOptions, eventLoop: EventLoop, terminal: Terminal) {
        self.terminal = terminal
        bootstrap = options.bootstrap.argumentText
        bootstrapAddresses = options.bootstrap.endpoints
        timeout = options.timeout
        guard terminal.isErrorInteractive else { return }
        eventLoop.schedule(after: .seconds(1)) { [weak self] in self?.sayWhatIsTried() }
    }

    /// Postpones changes until `resume`. A connection fails its requests before it reports its loss, and the notice that
    /// the command tries again must not come before the error with which it gives up.
    func pause() { postponed = [] }

    func resume() {
        for change in postponed.take() ?? [] { connectionChanged(change) }
    }

    func connectionChanged(_ change: ConnectionChange) {
        guard postponed == nil else {
            postponed?.append(change)
            return
        }
        switch change {
        case .ready(let endpoint):
            if case .lost = state { say("connected again (\(endpoint))\n") }
            state = .connected
            reached.insert(endpoint)
            failingAddresses.remove(endpoint)
            if unreachedAddress == endpoint { unreachedAddress = nil }
        case .failed(let endpoint, let reason):
            lastFailure = "\(endpoint): \(reason)"
            failingAddresses.insert(endpoint)
            if !reached.contains(endpoint), !bootstrapAddresses.contains(endpoint) { unreachedAddress = endpoint }
            guard case .connected = state else { return }
            state = .lost
            say("connection lost, trying again (\(endpoint): \(reason))\n")
        }
    }

    /// A line of progress may be on the terminal.
    private func say(_ line: String) { terminal.writeError((terminal.showsProgress ? Terminal.lineEraser : "") + line) }

    private func sayWhatIsTried() {
        guard case .starting = state else { return }
        terminal.writeError("\(lastFailure ?? "\(bootstrap): no response yet"); trying for \(timeout) s\n")
    }
}
