import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime
import MartletScrubbing

/// Runs one pass after another, as the settings say, and stores their position. A crash repeats the last few seconds.
final class BackgroundPasses {
    private enum State {
        /// The checkpoint has not been read yet.
        case loading
        /// The scrubber is turned off or suspended.
        case idle
        case waiting(DeadlineToken)
        case running(ScrubPass)
        case stopped
    }

    private static let fileName = "scrubber-checkpoint"
    private static let checkpointInterval = Interval.seconds(5)

    private let replicas: LocalReplicas
    private let comparer: ReplicaComparer
    private let startTime: MonotonicTime
    private var state = State.loading
    private var isStoring = false
    private var stored: ScrubCheckpoint?
    private(set) var checkpoint: ScrubCheckpoint
    var settings: BrokerConfiguration.Scrubber { didSet { if settings != oldValue { reschedule() } } }
    /// Whether a verification is reading the logs.
    var isSuspended = false { didSet { if isSuspended != oldValue { reschedule() } } }

    init(replicas: LocalReplicas, comparer: ReplicaComparer) {
        self.replicas = replicas
        self.comparer = comparer
        startTime = replicas.loop.now
        checkpoint = ScrubCheckpoint(now: replicas.loop.wallTime)
        settings = replicas.view.configuration.current.scrubber
    }

    private var loop: EventLoop { replicas.loop }
    private var paths: [String] { replicas.view.context.directoryPaths.map { "\($0)/\(Self.fileName)" } }

    var pass: ScrubPass? { if case .running(let pass) = state { pass } else { nil } }

    func start() {
        let load = { @Sendable [paths, fileSystem = replicas.host.environment.fileSystem] in
            paths.compactMap { try? fileSystem.readAll($0) }.compactMap(ScrubCheckpoint.init(decoding:)).first
        }
        loop.run(on: replicas.pool, job: load) { [self] found in
            guard case .loading = state else { return }
            if let found, !checkpoint.hasWholePass { checkpoint = found }
            state = .idle
            reschedule()
        }
    }

    func stop() {
        interrupt()
        state = .stopped
    }

    /// Records the end of a pass over all replicas, which may have been a verification.
    func endPass(isWhole: Bool) {
        checkpoint.endPass(isWhole: isWhole, now: loop.wallTime)
        store()
    }

    private func interrupt() {
        switch state {
        case .loading, .idle, .stopped: return
        case .waiting(let timer): loop.cancel(timer)
        case .running(let pass):
            checkpoint.position = pass.position
            pass.cancel()
            store()
        }
        state = .idle
    }

    private func reschedule() {
        interrupt()
        guard case .idle = state, settings.isEnabled, !isSuspended else { return }
        let pause = checkpoint.timeUntilPass(
            interval: .milliseconds(settings.interval), uptime: loop.now - startTime, now: loop.wallTime)
        state = .waiting(loop.schedule(after: pause) { [weak self] in self?.beginPass() })
    }

    private func beginPass() {
        let rate = ScrubRate(bytesPerSecond: settings.bytesPerSecond)
        let pass = ScrubPass(
            over: replicas.view.image.topics.all, from: checkpoint.position ?? .start, rate: rate, replicas: replicas,
            comparer: comparer)
        comparer.rate = rate
        state = .running(pass)
        storePositionRegularly(of: pass)
        pass.start { [self] isWhole in
            state = .idle
            endPass(isWhole: isWhole)
            reschedule()
        }
    }

    private func storePositionRegularly(of pass: ScrubPass) {
        loop.schedule(after: Self.checkpointInterval) { [weak self] in
            guard let self, pass.isRunning else { return }
            checkpoint.position = pass.position
            store()
            storePositionRegularly(of: pass)
        }
    }

    /// Writes into the first log directory that works. If that fails, a restart only repeats some reads.
    private func store() {
        let usable = paths.indices.first { !replicas.host.isFailed(DirectoryIndex($0)) }
        guard !isStoring, checkpoint != stored, let usable else { return }
        isStoring = true
        stored = checkpoint
        let fileSystem = replicas.host.environment.fileSystem
        let write = { @Sendable [path = paths[usable], bytes = checkpoint.encode()] in
            _ = try? fileSystem.replaceUnlessDiskFull(path, with: bytes, sync: true)
        }
        // A broker that stops waits for this pool before it unlocks its directories.
        loop.run(on: replicas.view.pool, job: write) { [self] in
            isStoring = false
            store()
        }
    }
}
