/// The randomness of a process: the system's, or in a simulation what its seed gives.
public struct ProcessRandomNumberGenerator: RandomNumberGenerator, Sendable {
    private var system = SystemRandomNumberGenerator()

    public init() {}

    public mutating func next() -> UInt64 { Simulation.onThisThread?.randomNumber() ?? system.next() }
}
