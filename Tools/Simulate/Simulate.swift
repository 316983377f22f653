import Glibc
import MartletEtcdModels
import MartletLogging
import MartletModelSupport
import MartletRuntime
import MartletSimulator

/// Runs one seed of a model after the other, and shows what those did that fail.
///
///     Simulate MODEL FIRST COUNT      so many seeds, or as many as begin within a time of the processor: `30s`
///     Simulate list                   prints the names of the models
///     Simulate large BROKERS PARTITIONS   runs the control plane of such a cluster, and prints what each step costs
///
/// The order of sets and dictionaries is a part of what a seed repeats, so `SWIFT_DETERMINISTIC_HASHING=1` has to be set.
@main struct Simulate {
    static func main() throws {
        let arguments = CommandLine.arguments.dropFirst()
        if arguments == ["list"] { return print(Model.allCases.map(\.rawValue).joined(separator: "\n")) }
        if arguments.count == 3, arguments.first == "large", let brokerCount = Int(arguments[2]), brokerCount >= 6,
            let partitionCount = Int(arguments[3])
        {
            return try runLargeCluster(brokerCount: brokerCount, partitionCount: partitionCount)
        }
        guard arguments.count == 3, getenv("SWIFT_DETERMINISTIC_HASHING") != nil,
            let model = arguments.first.flatMap(Model.init), let first = UInt64(arguments[2]),
            let limit = Limit(arguments[3])
        else {
            let models = Model.allCases.map(\.rawValue).joined(separator: "|")
            print("SWIFT_DETERMINISTIC_HASHING=1 Simulate \(models) FIRST COUNT|SECONDSs")
            exit(2)
        }
        let isSingle = limit == .seeds(1)
        LogSystem.shared.setLevel(isSingle ? .info : .critical)
        let begin = clock()
        var failed: [UInt64] = []
        var simulated = Interval.zero
        var count: UInt64 = 0
        while !limit.isReached(seeds: count, seconds: (clock() - begin) / 1_000_000) {
            let seed = first + count
            count += 1
            let outcome = try model.outcome(of: seed)
            simulated = simulated + outcome.duration
            guard let failure = outcome.failure else { continue }
            failed.append(seed)
            for line in failure.trace.suffix(isSingle ? 400 : 20) { print("    \(line)") }
            print("seed \(seed), life \(failure.lives): \(failure.description)")
            print("    alone: make simulate MODEL=\(model.rawValue) SEED=\(seed) SEEDS=1")
            fflush(nil)
        }
        let time = "\((clock() - begin) / 1_000_000) s, \(simulated.nanoseconds / 1_000_000_000) s simulated"
        print("\(count) seeds of \(model.rawValue) from \(first) on: \(failed.count) failed, \(time)")
        exit(failed.isEmpty ? 0 : 1)
    }

    private static func runLargeCluster(brokerCount: Int, partitionCount: Int) throws {
        print("| step | records | simulated ms | processor ms for each broker |")
        print("|---|--:|--:|--:|")
        var begin = clock()
        try LargeClusterRun(brokerCount: brokerCount, partitionCount: partitionCount).run { step in
            let processorMs = (clock() - begin) / 1_000 / brokerCount
            print("| \(step.name) | \(step.records) | \(step.milliseconds) | \(processorMs) |")
            fflush(nil)
            begin = clock()
        }
    }
}

/// When a run ends.
private enum Limit: Equatable {
    case seeds(UInt64)
    case seconds(Int)

    init?(_ text: String) {
        guard let limit = text.hasSuffix("s") ? Int(text.dropLast()).map(Limit.seconds) : UInt64(text).map(Limit.seeds)
        else { return nil }
        self = limit
    }

    func isReached(seeds: UInt64, seconds: Int) -> Bool {
        switch self {
        case .seeds(let limit): seeds >= limit
        case .seconds(let limit): seconds >= limit
        }
    }
}
