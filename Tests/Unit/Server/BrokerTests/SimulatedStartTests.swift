import MartletBroker
import MartletBytes
import MartletConfiguration
import MartletFiles
import MartletRuntime
import MartletSimulatedDisk
import MartletSimulator
import Testing

/// Brokers on one thread, started and stopped by callbacks, and killed between any two steps.
@Suite struct SimulatedStartTests {
    private func configuration() throws -> BrokerConfiguration {
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "listeners", value: "PLAINTEXT://10.0.0.1:9092"), .init(key: "log.dirs", value: "/a,/b"),
            .init(key: "martlet.shards", value: "2"),
        ]
        return try BrokerConfiguration(input)
    }

    /// Starts a broker and makes up to so many steps, or fewer where it serves before.
    private func start(
        _ simulation: Simulation, on disk: SimulatedFileSystem, steps: Int = .max
    ) throws -> SimulatedBroker {
        let address = try #require(SocketAddress("10.0.0.1", port: 0))
        let broker = try SimulatedBroker(configuration(), at: address, on: disk, in: simulation)
        var left = steps
        while broker.started == nil, left > 0 {
            #expect(simulation.step())
            left -= 1
        }
        if steps == .max { #expect(try broker.started?.get().map(\.port) == [9092]) }
        return broker
    }

    private func stop(_ broker: SimulatedBroker, _ simulation: Simulation) {
        let isClean = broker.stop(within: .seconds(5))
        let limit = simulation.now + .seconds(10)
        while isClean() == nil, simulation.now < limit { simulation.step() }
        #expect(isClean() == true)
        broker.close(isClean: isClean() ?? false)
    }

    @Test func aBrokerStartsAndStops() throws {
        for seed in 1...10 as ClosedRange<UInt64> {
            let simulation = Simulation(seed: seed)
            let disk = SimulatedFileSystem(seed: seed)
            for _ in 0..<2 { stop(try start(simulation, on: disk), simulation) }
            #expect(try disk.status("/a/.kafka_cleanshutdown") != nil)
        }
    }

    @Test func aStartMayEndAnywhere() throws {
        var generator = SeededGenerator(seed: 1)
        let simulation = Simulation(seed: 1)
        var disk = SimulatedFileSystem(seed: 1)
        for steps in 0..<40 {
            try start(simulation, on: disk, steps: steps).kill()
            disk = steps.isMultiple(of: 2) ? disk.kill() : disk.crash(using: &generator)
        }
        stop(try start(simulation, on: disk), simulation)
    }

    @Test func aSeedRepeatsAStart() throws {
        let fingerprints = try (0..<2).map { _ in
            let simulation = Simulation(seed: 5)
            stop(try start(simulation, on: SimulatedFileSystem(seed: 5)), simulation)
            return simulation.fingerprint
        }
        #expect(fingerprints[0] == fingerprints[1])
    }
}
