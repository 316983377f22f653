/// Random operations on something that stores, next to a model of it, through several lives on one simulated disk. The same
/// seed makes the same run.
package protocol ModelRun {
    init(seed: UInt64) throws

    /// Begins a life, compares what is there with the model, works, and ends the process or the machine.
    mutating func live() throws

    /// How many lives a run has.
    static var lives: Int { get }

    /// The last things that were done.
    var trace: [String] { get }
}

extension ModelRun {
    package static var lives: Int { 14 }

    /// Runs one life after the other, until one fails. Returns nil if none does.
    package mutating func runAllLives() throws -> FailedRun? {
        for life in 1...Self.lives {
            do {
                try live()
            } catch let failure as ModelFailure {
                return FailedRun(lives: life, description: failure.description, trace: trace)
            }
        }
        return nil
    }
}

/// The first failure of a run, after how many lives it was met, and what had been done.
package struct FailedRun {
    package let lives: Int
    package let description: String
    package let trace: [String]
}

/// What was found is not what the model says.
package struct ModelFailure: Error, CustomStringConvertible {
    package var description: String

    package init(_ description: String) { self.description = description }
}
