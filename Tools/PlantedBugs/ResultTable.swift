import Foundation
import MartletModelSupport
import MartletSimulator

/// The results of searches, as a table in Markdown.
///
/// A child process makes each row. Threads cannot do that, because this build counts references without atomics.
struct ResultTable {
    /// The first argument of the child process; the `arguments` of its search follow.
    static let childCommand = "row"
    private static let header = """
        | planted bug | model | seed | seconds | seconds without the bug | what was noticed |
        |---|---|--:|--:|--:|---|

        """

    /// In the order of the searches. Each ends with a line feed.
    private var rows: [String]
    private(set) var foundCount = 0

    /// Runs the searches, `width` of them at a time, and prints each row when it is ready.
    init(running searches: [Search], width: Int) throws {
        rows = Array(repeating: "", count: searches.count)
        print(Self.header, terminator: "")
        var waiting = searches.indices
        var running: [(index: Int, child: ChildProcess)] = []
        while !waiting.isEmpty || !running.isEmpty {
            while running.count < width, !waiting.isEmpty {
                let index = waiting.removeFirst()
                running.append((index, try ChildProcess(arguments: [Self.childCommand] + searches[index].arguments)))
            }
            let (index, child) = running.remove(at: ChildProcess.waitForOutput(ofAny: running.map(\.child)))
            let row = try child.readUntilExit()
            let status = child.process.terminationStatus
            if status == 0 { foundCount += 1 }
            rows[index] =
                row.isEmpty ? Self.row(of: searches[index], problem: "the process has ended with \(status)") : row
            print(rows[index], terminator: "")
            fflush(nil)
        }
    }

    /// Replaces the table at the end of a document, or appends one.
    func record(inFile path: String) throws {
        let document = try String(contentsOfFile: path, encoding: .utf8)
        let introduction = document.components(separatedBy: Self.header)[0]
        try (introduction + Self.header + rows.joined()).write(toFile: path, atomically: true, encoding: .utf8)
    }

    /// Prints the row of a search. Exits with 0 if a seed has found the bug, and passes without it.
    static func printRowInChild(of search: Search) throws -> Never {
        func fail(_ problem: String) -> Never {
            print(row(of: search, problem: problem), terminator: "")
            exit(1)
        }
        ChildProcess.exitWithParent()
        do {
            guard let found = try search.run() else { fail("not found within \(Int(Search.limit)) s") }
            if let failure = try search.model.failure(of: found.seed) {
                fail("seed \(found.seed) fails without the bug: \(failure.description)")
            }
            let seconds = String(format: "%.1f | %.1f", found.seconds, Double(clock()) / 1_000_000)
            let noticed = found.noticed.prefix(90).replacing("|", with: "/")
            print("| \(search.bug) | \(search.model) | \(found.seed) | \(seconds) | \(noticed) |")
            exit(0)
        } catch let interruption as Search.Interruption {
            fail("interrupted: \(interruption.reason)")
        }
    }

    private static func row(of search: Search, problem: String) -> String {
        "| \(search.bug) | \(search.model) | FAILED | | | \(problem) |\n"
    }
}
