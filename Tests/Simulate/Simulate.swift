import Glibc
import Logging
import Runtime
import Simulator

/// Runs one seed of a model after the other, and shows what those did that fail.
///
///     Simulate MODEL FIRST COUNT
///
/// The order of sets and dictionaries is a part of what a seed repeats, so `SWIFT_DETERMINISTIC_HASHING=1` has to be set.
@main struct Simulate {
    static func main() throws {
        let arguments = CommandLine.arguments.dropFirst()
        guard arguments.count == 3, getenv("SWIFT_DETERMINISTIC_HASHING") != nil,
            let model = arguments.first.flatMap(Model.init), let first = UInt64(arguments[2]),
            let count = UInt64(arguments[3])
        else {
            print(
                "SWIFT_DETERMINISTIC_HASHING=1 Simulate \(Model.allCases.map(\.rawValue).joined(separator: "|")) FIRST COUNT"
            )
            exit(2)
        }
        LogSystem.shared.setLevel(count == 1 ? .info : .critical)
        let begin = clock()
        var failed: [UInt64] = []
        var simulated = Interval.zero
        for seed in first..<first + count {
            let outcome = try model.outcome(of: seed)
            simulated = simulated + outcome.duration
            guard let failure = outcome.failure else { continue }
            failed.append(seed)
            for line in failure.trace.suffix(count == 1 ? 400 : 20) { print("    \(line)") }
            print("seed \(seed), life \(failure.lives): \(failure.description)")
            print("    alone: make simulate MODEL=\(model.rawValue) SEED=\(seed) SEEDS=1")
            fflush(nil)
        }
        let time = "\((clock() - begin) / 1_000_000) s, \(simulated.nanoseconds / 1_000_000_000) s simulated"
        print("\(count) seeds of \(model.rawValue) from \(first) on: \(failed.count) failed, \(time)")
        exit(failed.isEmpty ? 0 : 1)
    }
}
