import CMartletLinux
import MartletBytes

/// Processes with all their loops and pools on one thread. A seed gives the order of their steps, the time that each takes,
/// what the network does and what random numbers they draw: the same seed makes the same run.
///
/// The code of the processes is the one that threads run. Where it would ask the kernel for a thread, a socket, the time or
/// random numbers, it uses `onThisThread`, and where it would block the thread the others go on.
public final class Simulation {
    static let descriptorLimit = 4_096
    static let processorCount = 3

    /// The monotonic clock. It does not advance within a step.
    public private(set) var now = Simulation.beginning
    private static let beginning = MonotonicTime(nanoseconds: 1_000_000_000_000)
    public var duration: Interval { now - Simulation.beginning }
    /// How many steps there were.
    public private(set) var steps = 0
    /// A digest of all choices so far: where two runs of a seed differ, they do from there on.
    public private(set) var fingerprint: UInt64 = 0
    private(set) lazy var network = SimulatedNetwork(self, seed: generator.next())

    private var generator: SeededGenerator
    private var processes: [SimulatedProcess] = []
    private var current: SimulatedProcess?
    /// The loop or pool whose step is running.
    private var stepping: (any Stepper)?
    /// The loops and pools that have work now.
    private var ready: [(process: SimulatedProcess, stepper: any Stepper)] = []

    public init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    /// The simulation that runs code on the calling thread now.
    static var onThisThread: Simulation? {
        guard let simulation = martlet_simulation() else { return nil }
        return Unmanaged<Simulation>.fromOpaque(simulation).takeUnretainedValue()
    }

    // MARK: Processes

    /// A process on a machine of this address, which it listens on and is seen by.
    public func makeProcess(_ name: String, address: SocketAddress) -> SimulatedProcess {
        let process = SimulatedProcess(name: name, address: address, seed: generator.next())
        processes.append(process)
        return process
    }

    /// Runs code of a process: the threads and pools that it starts are those of the process.
    public func run<Result>(in process: SimulatedProcess, _ body: () throws -> Result) rethrows -> Result {
        let outer = current
        current = process
        setThread()
        defer {
            current = outer
            setThread()
        }
        return try body()
    }

    /// Ends a process as `kill -9` does: none of its loops and jobs makes another step, and its connections are closed. To be
    /// called between steps.
    public func kill(_ process: SimulatedProcess) {
        precondition(current == nil, "a process is killed between two steps")
        network.closeAll(of: process)
        run(in: process) { process.kill() }
        processes.removeAll { $0 === process }
    }

    /// Changes what goes wrong between the machines. To be called between steps.
    public func withNetworkFaults(_ body: (inout NetworkFaults) -> Void) { network.withFaults(body) }

    // MARK: Steps

    /// Lets one loop run a tick, or a pool run a job, whichever the seed gives; where none has anything to do, lets time
    /// pass until one has, at most until `limit`. False where there is nothing left to wait for.
    @discardableResult
    public func step(until limit: MonotonicTime = .distantFuture) -> Bool {
        var next = limit
        ready.removeAll(keepingCapacity: true)
        for process in processes where !process.isPaused {
            next = min(next, process.findSteppers(at: now) { ready.append((process, $0)) })
        }
        guard !ready.isEmpty else {
            next = min(next, network.nextArrival)
            guard next > now, next < .distantFuture else { return false }
            pass(next - now)
            return true
        }
        let (process, stepper) = ready[choice(among: ready.count)]
        steps += 1
        let outer = stepping
        stepping = stepper
        run(in: process) { stepper.step() }
        stepping = outer
        process.activity.raise()
        if stepper.isOver { process.steppers.removeAll { $0 === stepper } }
        // From a nanosecond to a millisecond: steps follow each other at any pace.
        pass(.nanoseconds(1 << Int64.random(in: 0...20, using: &generator)))
        return true
    }

    /// Steps the others while the code of the current step waits for something.
    func wait(until limit: MonotonicTime = .distantFuture, _ condition: () -> Bool) {
        precondition(!(stepping is SimulatedLoop), "an event loop may not block its thread")
        while !condition(), now < limit {
            precondition(step(until: limit), "what is waited for will never be")
        }
    }

    /// Has the current step take this long, as a call to a slow disk does. While a job of a pool waits the others go on; a loop holds
    /// up everything. Does nothing outside of a simulation.
    public static func block(for time: Interval) {
        guard let simulation = onThisThread else { return }
        if simulation.stepping is PoolWorkers {
            simulation.wait(until: simulation.now + time) { false }
        } else {
            simulation.pass(time)
        }
    }

    private func pass(_ time: Interval) {
        now = now + time
        network.pass(to: now)
        note(UInt64(truncatingIfNeeded: now.nanoseconds))
        setThread()
    }

    /// A number below `count`.
    func choice(among count: Int) -> Int {
        let choice = Int.random(in: 0..<count, using: &generator)
        note(UInt64(choice))
        return choice
    }

    /// Mixes a choice into the fingerprint.
    private func note(_ choice: UInt64) { fingerprint = (fingerprint ^ choice) &* 0x100_0000_01B3 }

    private func setThread() {
        guard let current else { return martlet_set_simulation(nil, 0, 0) }
        martlet_set_simulation(Unmanaged.passUnretained(self).toOpaque(), now.nanoseconds, wallClock(of: current))
    }

    /// The time by a wall clock without an error.
    public var wallTime: WallTime { WallTime(timestamp: (Simulation.wallClockBase + now.nanoseconds) / 1_000_000) }
    private static let wallClockBase: Int64 = 1_800_000_000_000_000_000

    private func wallClock(of process: SimulatedProcess) -> Int64 {
        Simulation.wallClockBase + now.nanoseconds + process.clockError.nanoseconds
    }

    // MARK: What the code of a process asks for

    private var caller: SimulatedProcess {
        guard let current else { preconditionFailure("only the code of a process may ask for this") }
        return current
    }

    /// The address of the process whose code runs.
    var callerAddress: SocketAddress { caller.address }
    var callerActivity: ActivityFlag { caller.activity }
    var callerID: ObjectIdentifier { ObjectIdentifier(caller) }

    func randomNumber() -> UInt64 { caller.random.next() }

    func add(_ pool: PoolWorkers) { caller.steppers.append(pool) }

    func start(name: String, options: EventLoopOptions, _ waker: EventLoopWaker, _ body: @escaping (EventLoop) -> Void)
    {
        caller.steppers.append(
            SimulatedLoop(name: name, waker, network) { poll in
                let eventLoop = EventLoop(name: name, options: options, waker: waker, poll: EventPoll(poll))
                body(eventLoop)
                return eventLoop
            })
    }

    /// Whether the loop with this waker has not ended.
    func runs(_ waker: EventLoopWaker) -> Bool {
        processes.contains { $0.steppers.contains { ($0 as? SimulatedLoop)?.waker === waker } }
    }
}
