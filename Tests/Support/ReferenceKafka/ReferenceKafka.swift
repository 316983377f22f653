import Foundation
import Glibc
import MartletTestSupport
import MartletTesting
import Synchronization

/// Apache Kafka from the folder that KAFKA_HOME names: one broker for all tests of a process, on a reserved port, in a temporary
/// folder, ended with the process.
public final class ReferenceKafka: Sendable {
    public var port: UInt16 { brokerPort.number }
    public var bootstrap: String { brokerPort.address }
    private let brokerPort: ReservedPort
    private let controllerPort: ReservedPort

    /// The broker, started at first use.
    ///
    /// - Throws: if it does not start. A test that calls this has the trait `.needs(.kafka)`.
    public static func shared() throws -> ReferenceKafka { try started.get() }

    private static let started = Result { try ReferenceKafka(home: ExternalPath.kafka.path()) }

    private struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// The broker's process and folder, for the end of this one.
    private static let running = Mutex<(pid: Int32, folder: String)?>(nil)

    private init(home: String) throws {
        let folder = NSTemporaryDirectory() + "reference-kafka-\(getpid())"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        (brokerPort, controllerPort) = (try ReservedPort(), try ReservedPort())
        // Tests write records with old timestamps. Without `log.retention.ms`, Kafka deletes them 30 s after its start.
        let settings = """
            process.roles=broker,controller
            node.id=1
            listeners=PLAINTEXT://\(brokerPort.address),CONTROLLER://\(controllerPort.address)
            advertised.listeners=PLAINTEXT://\(brokerPort.address)
            controller.listener.names=CONTROLLER
            controller.quorum.bootstrap.servers=\(controllerPort.address)
            listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
            log.dirs=\(folder)/data
            log.retention.ms=-1
            offsets.topic.replication.factor=1
            transaction.state.log.replication.factor=1
            transaction.state.log.min.isr=1
            """
        let file = folder + "/server.properties"
        try settings.write(toFile: file, atomically: true, encoding: .utf8)
        let format = try ReferenceKafka.start(
            home, "kafka-storage.sh", ["format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", file, "--standalone"], folder)
        format.waitUntilExit()
        guard format.terminationStatus == 0 else { throw Failure(description: "formatting failed") }
        let server = try ReferenceKafka.start(home, "kafka-server-start.sh", [file], folder)
        ReferenceKafka.running.withLock { $0 = (server.processIdentifier, folder) }
        atexit { ReferenceKafka.end() }
        try ReferenceKafka.awaitPort(brokerPort, of: server)
    }

    private static func start(
        _ home: String, _ script: String, _ arguments: [String], _ folder: String
    ) throws -> Process {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: home + "/bin/" + script)
        process.arguments = arguments
        var environment = ProcessInfo.processInfo.environment
        environment["LOG_DIR"] = folder + "/logs"
        environment["KAFKA_HEAP_OPTS"] = "-Xms256m -Xmx512m"
        process.environment = environment
        process.standardOutput = FileHandle.nullDevice
        process.standardError = FileHandle.nullDevice
        try process.run()
        return process
    }

    /// A broker says nowhere that it listens now, so connecting is tried until it works.
    private static func awaitPort(_ port: ReservedPort, of server: Process) throws {
        for _ in 0..<600 {
            guard server.isRunning else { throw Failure(description: "it ended with \(server.terminationStatus)") }
            if port.acceptsConnections { return }
            usleep(100_000)
        }
        throw Failure(description: "it does not listen after a minute")
    }

    private static func end() {
        guard let (pid, folder) = running.withLock({ $0 }) else { return }
        kill(pid, SIGKILL)
        try? FileManager.default.removeItem(atPath: folder)
    }
}
