import MartletLogging
import MartletModelSupport
import MartletRuntime

/// Steps a simulation for a workload that is written as a sequence of blocking calls, and checks invariants between the steps.
final class SimulationDriver {
    let simulation: Simulation
    /// Runs after every step, and throws if an invariant is broken.
    var check: () throws -> Void = {}
    /// Throws for a failure that does not go away. It runs now and then, and at the end of every wait.
    var checkLasting: () throws -> Void = {}
    private(set) var trace: [String] = []

    init(seed: UInt64) { simulation = Simulation(seed: seed) }

    func note(_ text: String) {
        if trace.count >= 400 { trace.removeFirst(200) }
        trace.append("\(simulation.duration.milliseconds) ms: \(text)")
        Logger(label: "simulation").info("\(text)")
    }

    func pass(_ time: Interval) throws { _ = try wait(atMost: time) { false } }

    /// - Returns: whether the condition was met in time. It is evaluated after every step.
    func wait(atMost time: Interval, until condition: () -> Bool) throws -> Bool {
        let end = simulation.now + time
        var isMet = condition()
        while !isMet, simulation.now < end {
            let steps = simulation.steps
            simulation.step(until: end)
            // Nothing changes while only time passes.
            guard simulation.steps > steps else { continue }
            try check()
            if simulation.steps.isMultiple(of: 256) { try checkLasting() }
            isMet = condition()
        }
        try checkLasting()
        return isMet
    }

    /// Repeats `attempt` until it does not throw `NotYet`.
    ///
    /// - Throws: a `ModelFailure` that begins with `what`, after three minutes.
    func eventually<Value>(_ what: String, every pause: Interval = .milliseconds(250), _ attempt: () throws -> Value)
        throws -> Value
    {
        let end = simulation.now + .seconds(180)
        while true {
            do {
                return try attempt()
            } catch let obstacle as NotYet {
                guard simulation.now < end else { throw ModelFailure("\(what): \(obstacle.reason)") }
                try pass(pause)
            }
        }
    }
}

/// A request has failed, or its result is not the final one. That is no failure of the run unless it lasts.
struct NotYet: Error {
    let reason: String

    init(_ reason: String) { self.reason = reason }
}
