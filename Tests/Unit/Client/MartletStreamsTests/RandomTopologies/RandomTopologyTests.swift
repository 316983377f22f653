import MartletBytes
import MartletClient
import MartletTestSupport
import Testing

@testable import MartletStreams

/// Random topologies give the results of a plain computation over their whole input, whatever the timing.
struct RandomTopologyTests {
    private struct Difference: CustomStringConvertible {
        let description: String
    }

    /// Compares a backlog with records of any delay, and then a live application and the `TestDriver`.
    ///
    /// A live application cannot wait for a delayed record, so its input has only delays that the topology tolerates.
    private func firstDifference(seed: UInt64) async throws -> Difference? {
        var generator = SeededGenerator(seed: seed)
        let recipe = Recipe(using: &generator)
        for isLive in [false, true] {
            let disorder: RandomInput.Disorder =
                isLive
                ? (recipe.dependsOnOrder ? .none : .withinGrace)
                : (recipe.ending == .joinOther ? .withinGrace : .unlimited)
            let input = RandomInput(for: recipe, disorder: disorder, using: &generator)
            let records = try await input.producerRecords()
            let application = try SimulatedApplication(recipe, seed: generator.next())
            var outcomes = [(isLive ? "live" : "a backlog", try await application.run(records, isLive: isLive))]
            if application.hasResultsBehindOffsets {
                return Difference(description: "seed \(seed), \(recipe): results were committed after their offsets")
            }
            if isLive { outcomes.append(("the driver", try await drive(recipe, with: records))) }
            let expected = PlainComputation.outcome(of: recipe, for: input)
            if let (mode, outcome) = outcomes.first(where: { $0.1 != expected }) {
                return Difference(description: "seed \(seed), \(mode), \(recipe):\n\(outcome), but not\n\(expected)")
            }
        }
        return nil
    }

    private func drive(_ recipe: Recipe, with records: [ProducerRecord]) async throws -> Outcome {
        let driver = try TestDriver(recipe.topology, partitions: recipe.partitionCount)
        for record in records { try await driver.write(record) }
        return Outcome(outputs: driver.readRecords(of: Recipe.output.name), late: driver.readLateRecords())
    }

    @Test(arguments: TestSettings.cases(0..<UInt64(500), quick: 12))
    func theResultsDoNotDependOnTiming(number: UInt64) async throws {
        let difference = try await firstDifference(seed: TestSettings.seed &* 1_000 &+ number)
        #expect(difference == nil)
    }

    #if PLANTED_STREAM_BUGS
    @Test(.nightly, arguments: PlantedStreamBug.allCases) func aPlantedBugIsFound(bug: PlantedStreamBug) async throws {
        for seed in 1...200 as ClosedRange<UInt64> {
            let found = try await PlantedStreamBug.$planted.withValue(bug) { try await firstDifference(seed: seed) }
            guard found != nil else { continue }
            print("\(bug) is found by seed \(seed)")
            #expect(try await firstDifference(seed: seed) == nil)
            return
        }
        Issue.record("no seed has found \(bug)")
    }
    #endif
}
