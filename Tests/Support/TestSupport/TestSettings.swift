import Bytes
import Glibc

/// What environment variables say about seeds and about the tier that runs.
package enum TestSettings {
    /// The seed of the first run: `MARTLET_SEED`, or a new one in each process, which is printed.
    package static let seed: UInt64 = {
        let seed = number("MARTLET_SEED") ?? UInt64.random(in: 0..<1_000_000)
        print("MARTLET_SEED=\(seed)")
        return seed
    }()

    /// A generator whose numbers depend only on `seed`.
    package static func generator() -> SeededGenerator { SeededGenerator(seed: seed) }

    /// Whether this is `make test`, which sets `TEST_TIER=quick`. `make nightly` and a plain `swift test` run everything.
    package static let isQuickTier = text("TEST_TIER") == "quick"

    /// The cases of a long test: the first `quick` of them in `make test`, else all.
    package static func cases<All: Collection>(_ all: All, quick: Int) -> [All.Element] {
        Array(all.prefix(isQuickTier ? quick : all.count))
    }

    /// The number in a variable; nil if there is none.
    package static func number(_ variable: String) -> UInt64? { text(variable).flatMap { UInt64($0) } }

    /// The value of a variable; nil if it is not set, or empty.
    package static func text(_ variable: String) -> String? {
        getenv(variable).map { String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 }
    }
}
