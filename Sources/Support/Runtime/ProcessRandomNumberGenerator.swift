/// The randomness of a process: the system's, or in a simulation what its seed gives.
public struct ProcessRandomNumberGenerator: RandomNumberGenerator, Sendable {
    private var system = SystemRandomNumberGenerator()
    #if THREAD_SANITIZER
    /// Swift 6.3 passes an undefined address for an `inout` value of size zero, such as the system's generator.
    /// A generic function reports a write to that address to the thread sanitizer, which then may crash.
    private let padding: UInt8 = 0
    #endif

    public init() {}

    public mutating func next() -> UInt64 { Simulation.onThisThread?.randomNumber() ?? system.next() }
}
