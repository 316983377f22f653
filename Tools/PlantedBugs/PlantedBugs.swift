import Glibc
import MartletBugInjection
import MartletFiles
import MartletLogging
import MartletModelSupport
import MartletSimulator

/// Plants one bug after the other, lets the simulation look for it, and prints a table of what it found. The same seeds
/// without the bug must find nothing.
///
///     PlantedBugs              looks for all of them, from seed MARTLET_SEED (1) on
///     PlantedBugs BUG          looks for this one
///     PlantedBugs MODEL        looks for those that this model has to find
///     PlantedBugs BUG SEED     shows what a run with the bug did before it failed
///     PlantedBugs list         prints the names of the bugs
@main struct PlantedBugs {
    static func main() throws {
        guard isPlantable else {
            print("This was built without bugs: see `make planted`")
            exit(2)
        }
        let arguments = CommandLine.arguments.dropFirst()
        if arguments == ["list"] { return print(PlantedBug.allCases.map { "\($0)" }.joined(separator: "\n")) }
        if arguments.count == 2, let seed = UInt64(arguments[2]) { return try show(bugs(named: arguments[1])[0], seed) }
        LogSystem.shared.setLevel(.critical)
        if arguments.count == 4, arguments[1] == Search.childCommand, let model = Model(rawValue: arguments[3]),
            let first = UInt64(arguments[4])
        {
            return try Search(bug: bugs(named: arguments[2])[0], model: model, firstSeed: first).runInChild()
        }
        let wanted = arguments.first.map(bugs) ?? PlantedBug.allCases
        let first = getenv("MARTLET_SEED").flatMap { UInt64(String(cString: $0)) } ?? 1
        let searches = wanted.flatMap { bug in bug.models.map { Search(bug: bug, model: $0, firstSeed: first) } }
        var failed = 0
        print("| planted bug | model | seed | runs | seconds | what was noticed |")
        print("|---|---|---|---|---|---|")
        for search in searches {
            defer { fflush(nil) }
            do {
                let found = try row(of: search)
                if found == nil { failed += 1 }
                print(found ?? "| \(search.bug) | \(search.model) | not found | | \(search.limit) | |")
            } catch let interruption as Search.Interruption {
                failed += 1
                print("| \(search.bug) | \(search.model) | interrupted | | | \(interruption.reason) |")
            }
        }
        print("\n\(searches.count - failed) of \(searches.count) were found, from seed \(first) on.")
        exit(failed == 0 ? 0 : 1)
    }

    private static var isPlantable: Bool {
        #if PLANTED_BUGS
        return true
        #else
        return false
        #endif
    }

    /// nil where the bug was not found, or where its seed fails without it as well.
    private static func row(of search: Search) throws -> String? {
        guard let found = try search.run() else { return nil }
        if let failure = try search.model.failure(of: found.seed) {
            print("seed \(found.seed) fails without \(search.bug): \(failure.description)")
            return nil
        }
        let figures = "\(found.seed) | \(found.seed &- search.firstSeed + 1) | \((found.seconds * 100).rounded() / 100)"
        return
            "| \(search.bug) | \(search.model) | \(figures) | \(found.noticed.prefix(90).replacing("|", with: "/")) |"
    }

    private static func bugs(named name: String) -> [PlantedBug] {
        if let model = Model(rawValue: name) { return PlantedBug.allCases.filter { $0.models.contains(model) } }
        guard let bug = PlantedBug.allCases.first(where: { "\($0)" == name }) else {
            print("There is no bug \(name): \(PlantedBug.allCases)")
            exit(2)
        }
        return [bug]
    }

    private static func show(_ bug: PlantedBug, _ seed: UInt64) throws {
        #if PLANTED_BUGS
        PlantedBug.plant(bug)
        #endif
        for model in bug.models {
            guard let failure = try model.failure(of: seed) else {
                print("seed \(seed) of \(model) does not meet \(bug)")
                continue
            }
            for line in failure.trace { print(line) }
            print(failure.description)
        }
    }
}
