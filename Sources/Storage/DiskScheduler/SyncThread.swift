import MartletFiles
import MartletLogStorage
import MartletRuntime

/// The messages to a sync thread.
enum SyncMessage: Sendable {
    case sync(SyncRequest)
    /// A shard's write has failed: every later sync of this directory must fail.
    case failed(FileError)
}

/// The syncs that one shard requests, for one round.
struct SyncRequest: Sendable {
    /// The shard's own number for this round.
    var round: UInt64
    var syncs: [LogSync]
    /// How many of them no acknowledgement waits for.
    var inBackground: Int
    /// Receives the outcome.
    var reply: Mailbox<SyncOutcome>
}

/// The outcome of a `SyncRequest`.
struct SyncOutcome: Sendable {
    var round: UInt64
    var directory: Int
    /// On success everything in the round is durable, except what the remainder of each sync names.
    var result: Result<[SyncRemainder], FileError>
    /// How long the round took on the disk.
    var duration: Interval
}

/// Syncs the logs of one log directory, one round at a time: what arrives during a round joins the next (group commit).
struct SyncThread: Sendable {
    let mailbox: Mailbox<SyncMessage>
    private let handle: EventLoopHandle

    /// Starts the thread for the directory with this index.
    ///
    /// - Parameter volume: the file system that holds the directory. It must have been opened before the first write.
    /// - Throws: if the thread or its event loop cannot be created.
    init(directory index: Int, on volume: any Volume) throws(SystemError) {
        (handle, mailbox) = try EventLoop.start(name: "sync-\(index)", receiving: SyncMessage.self) { loop, inbox in
            let rounds = SyncLoop(loop, directory: index, on: volume)
            inbox.open { rounds.receive($0) }
        }
    }

    /// Ends the thread after the current round. Blocks until then.
    func stop() {
        handle.stop()
        handle.join()
    }
}

/// The loop of one sync thread.
private final class SyncLoop {
    private let loop: EventLoop
    private var waiting: [SyncRequest] = []
    private var rounds: SyncRounds
    private let index: Int

    init(_ loop: EventLoop, directory index: Int, on volume: any Volume) {
        self.loop = loop
        self.index = index
        rounds = SyncRounds(on: volume)
        // The event loop holds this closure, which keeps the sync loop alive.
        loop.onEndOfTick { self.run() }
    }

    func receive(_ message: SyncMessage) {
        switch message {
        case .sync(let request): waiting.append(request)
        case .failed(let error): rounds.fail(error)
        }
    }

    private func run() {
        guard !waiting.isEmpty else { return }
        let round = waiting
        waiting.removeAll(keepingCapacity: true)
        let start = MonotonicTime.current()
        let inBackground = round.reduce(0) { $0 + $1.inBackground }
        let result = rounds.perform(round.flatMap(\.syncs), inBackground: inBackground)
        let duration = MonotonicTime.current() - start
        var first = 0
        for request in round {
            let own = result.map { Array($0[first..<first + request.syncs.count]) }
            first += request.syncs.count
            let outcome = SyncOutcome(round: request.round, directory: index, result: own, duration: duration)
            loop.post(outcome, to: request.reply)
        }
    }
}
