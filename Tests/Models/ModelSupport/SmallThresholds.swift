import MartletBugInjection
import MartletBytes

extension Threshold {
    /// The thresholds that are small in a run of whole brokers: none with every third seed, and otherwise about half of them.
    /// If all were small, the path behind one could hide the path behind another.
    package static func small(withSeed seed: UInt64) -> Set<Threshold> {
        guard !seed.isMultiple(of: 3) else { return [] }
        var generator = SeededGenerator(seed: ~seed)
        return Set(allCases.filter { _ in generator.chance(0.5) })
    }
}
