import Glibc
import MartletBytes

/// What environment variables say about seeds and about the tier that runs.
package enum TestSettings {
    /// The seed of the first run, which is printed. Without `MARTLET_SEED` it is 1 in the quick tier, and else random.
    package static let seed: UInt64 = {
        let seed = number("MARTLET_SEED") ?? (isQuickTier ? 1 : UInt64.random(in: 0..<1_000_000))
        print("MARTLET_SEED=\(seed)")
        return seed
    }()

    /// A generator whose numbers depend only on `seed`.
    package static func generator() -> SeededGenerator { SeededGenerator(seed: seed) }

    /// Whether only the quick tests run, as in `make test` and a plain `swift test`. `TEST_TIER=nightly` runs them all.
    package static let isQuickTier: Bool = {
        let tier = text("TEST_TIER") ?? "quick"
        precondition(["quick", "nightly"].contains(tier), "TEST_TIER is \(tier); it has to be quick or nightly")
        return tier == "quick"
    }()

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
