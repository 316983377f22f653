import Foundation
import Glibc
import Testing

@testable import MartletCommands

/// How `martlet server` reports to the programs that start it.
struct ServerCommandTests {
    /// The service manager's side of NOTIFY_SOCKET.
    private final class ManagerSocket {
        let address: String
        private let descriptor: Int32

        /// - Parameter isAbstract: whether the socket is an abstract one, without a file.
        init(isAbstract: Bool) throws {
            let name = "/tmp/martlet-notify-\(UUID().uuidString)"
            address = isAbstract ? "@\(name)" : name
            descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue), 0)
            var system = sockaddr_un()
            system.sun_family = sa_family_t(AF_UNIX)
            let bytes = (isAbstract ? [0] : []) + Array(name.utf8)
            withUnsafeMutableBytes(of: &system.sun_path) { $0.copyBytes(from: bytes) }
            let result = withUnsafePointer(to: &system) { system in
                system.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                    bind(descriptor, $0, socklen_t(2 + bytes.count))
                }
            }
            try #require(result == 0)
            var patience = timeval(tv_sec: 60, tv_usec: 0)
            setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &patience, socklen_t(MemoryLayout<timeval>.size))
        }

        deinit {
            close(descriptor)
            if !address.hasPrefix("@") { unlink(address) }
        }

        /// The lines of the next message.
        func next() -> [String] {
            var space = [UInt8](repeating: 0, count: 4_096)
            let count = recv(descriptor, &space, space.count, 0)
            return String(decoding: space.prefix(max(count, 0)), as: UTF8.self).split(separator: "\n").map(String.init)
        }
    }

    private func temporaryDirectory() throws -> URL {
        let place = FileManager.default.temporaryDirectory.appending(path: "martlet-server-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: place, withIntermediateDirectories: true)
        return place
    }

    @Test(arguments: [false, true])
    func theServiceManagerHearsWhenClientsCanConnect(isAbstract: Bool) throws {
        let data = try temporaryDirectory()
        defer { try? FileManager.default.removeItem(at: data) }
        let manager = try ManagerSocket(isAbstract: isAbstract)
        let running = try Program.start(
            ["server", "--listen", "127.0.0.1:0", "--data", data.path, "--log-level", "error"],
            environment: ["NOTIFY_SOCKET": manager.address])
        #expect(manager.next() == ["STATUS=opening the logs"])
        let ready = manager.next()
        #expect(ready.first == "READY=1")
        let serving = "STATUS=serving clients on "
        let address = try #require(ready.last { $0.hasPrefix(serving) }).dropFirst(serving.count)
        #expect(try Program.run(["topic", "list", "--bootstrap", String(address)]).status == 0)
        running.process.terminate()
        #expect(manager.next() == ["STOPPING=1", "STATUS=making the logs durable"])
        let outcome = running.wait()
        #expect(outcome.status == 0)
        #expect(outcome.errors.isEmpty)
    }

    @Test func theServiceManagerHearsWhyThereIsNoBroker() throws {
        let manager = try ManagerSocket(isAbstract: false)
        let running = try Program.start(
            ["server", "--set", "num.partitions=0"], environment: ["NOTIFY_SOCKET": manager.address])
        #expect(running.wait().status == 2)
        #expect(manager.next().first?.hasPrefix("STATUS=num.partitions (--set): Invalid value 0") == true)
    }

    @Test func aManagerThatIsNotThereIsAWarning() throws {
        let data = try temporaryDirectory()
        defer { try? FileManager.default.removeItem(at: data) }
        let running = try Program.start(
            ["server", "--listen", "127.0.0.1:0", "--data", data.path],
            environment: ["NOTIFY_SOCKET": "/nowhere/notify"])
        #expect(running.awaitOutput("martlet ready on "))
        running.process.terminate()
        let outcome = running.wait()
        #expect(outcome.status == 0)
        #expect(
            outcome.errors.contains("WARNING martlet: the broker's state could not be reported to the service manager"))
    }

    /// An invalid configuration, a missing file, a directory in place of a file, and a path that cannot be a directory.
    @Test(arguments: [
        (["--set", "num.partitions=0", "--set", "compression.type=rar"], Int32(2), 2),
        (["--config", "/nowhere/server.properties"], 2, 1),
        (["--config", "/"], 2, 1),
        (["--listen", "127.0.0.1:0", "--data", "/dev/null"], 1, 1),
    ])
    func whyThereIsNoBrokerIsToldInTheFormOfTheLog(arguments: [String], status: Int32, count: Int) throws {
        let outcome = try Program.run(["server", "--log-format", "json"] + arguments)
        #expect(outcome.status == status)
        let lines = try outcome.errors.split(separator: "\n").map { line in
            try #require(try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any])
        }
        let reasons = lines.filter { $0["level"] as? String == "critical" }.compactMap { $0["message"] as? String }
        #expect(reasons.count == count)

        let people = try Program.run(["server"] + arguments)
        #expect(people.status == status)
        #expect(people.errors.hasSuffix("error: \(reasons.joined(separator: "\n"))\n"))
    }

    @Test func aFirstStartTellsOfNothingThatNobodyDid() throws {
        let data = try temporaryDirectory()
        defer { try? FileManager.default.removeItem(at: data) }
        let running = try Program.start(["server", "--listen", "127.0.0.1:0", "--data", data.path])
        #expect(running.awaitOutput("martlet ready on "))
        running.process.terminate()
        let outcome = running.wait()
        #expect(outcome.status == 0)
        #expect(outcome.errors.contains("INFO broker: started"))
        for words in ["changed", "WARNING", "max.connections"] { #expect(!outcome.errors.contains(words)) }
    }
}
