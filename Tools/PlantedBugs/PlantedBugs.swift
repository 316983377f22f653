import Foundation
import MartletBugInjection
import MartletFiles
import MartletLogging
import MartletModelSupport
import MartletSimulator

/// Plants each bug by itself, lets the simulation look for it, and prints a table of what it found. The same seeds
/// without the bug must find nothing.
///
///     PlantedBugs              looks for all of them, from seed MARTLET_SEED (1) on
///     PlantedBugs BUG          looks for this one
///     PlantedBugs MODEL        looks for those that this model has to find
///     PlantedBugs BUG SEED     shows what a run with the bug did before it failed
///     PlantedBugs list         prints the names of the bugs
///     PlantedBugs record FILE  looks for all of them, and replaces the table in this file if all are found
///
/// MARTLET_SEARCHES is the number of searches that run at a time. The default is one for each processor.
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
        if arguments.count == 4, let model = Model(rawValue: arguments[3]), let first = UInt64(arguments[4]) {
            let search = Search(bug: bugs(named: arguments[2])[0], model: model, firstSeed: first)
            if arguments[1] == Search.childCommand { return try search.runInChild() }
            if arguments[1] == ResultTable.childCommand { try ResultTable.printRowInChild(of: search) }
        }
        if arguments.count == 2, arguments[1] == "record" {
            return try search(for: PlantedBug.allCases).record(inFile: arguments[2])
        }
        try search(for: arguments.first.map(bugs) ?? PlantedBug.allCases)
    }

    /// Exits with 1 unless all bugs are found.
    @discardableResult
    private static func search(for bugs: [PlantedBug]) throws -> ResultTable {
        let environment = ProcessInfo.processInfo.environment
        let first = environment["MARTLET_SEED"].flatMap { UInt64($0) } ?? 1
        let width = environment["MARTLET_SEARCHES"].flatMap { Int($0) } ?? ProcessInfo.processInfo.activeProcessorCount
        let searches = bugs.flatMap { bug in bug.models.map { Search(bug: bug, model: $0, firstSeed: first) } }
        let table = try ResultTable(running: searches, width: max(width, 1))
        print("\n\(table.foundCount) of \(searches.count) were found, from seed \(first) on.")
        guard table.foundCount == searches.count else { exit(1) }
        return table
    }

    private static var isPlantable: Bool {
        #if PLANTED_BUGS
        return true
        #else
        return false
        #endif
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
