import Foundation
import Glibc
import MartletTestSupport
import MartletTesting

/// A real etcd of one member, on a reserved port and in a temporary directory.
package final class EtcdServer {
    /// The programs that are tested: that of the Debian package `etcd-server`, and `etcd` in the folder SERVERS_HOME.
    package static let programs = [
        "/usr/bin/etcd", TestSettings.text(ExternalPath.servers.rawValue).map { $0 + "/etcd" },
    ]
    .compactMap { $0 }.filter(FileManager.default.isExecutableFile)

    private struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    package var port: UInt16 { clientPort.number }
    package let folder: String
    /// The certificate in PEM, if the server uses TLS. It is its own authority.
    package let certificate: String?
    private let program: String
    private let clientPort: ReservedPort
    private let peerPort: ReservedPort
    private var process: Process?

    package init(_ program: String, usesTLS: Bool = false) throws {
        self.program = program
        folder = NSTemporaryDirectory() + "etcd-\(getpid())-\(UInt32.random(in: 0 ... .max))"
        certificate = usesTLS ? folder + ".pem" : nil
        (clientPort, peerPort) = (try ReservedPort(), try ReservedPort())
        if let certificate { try EtcdServer.makeCertificate(certificate) }
        try start()
    }

    deinit {
        stop()
        if let certificate { try? FileManager.default.removeItem(atPath: certificate) }
        try? FileManager.default.removeItem(atPath: folder)
    }

    private var scheme: String { certificate == nil ? "http" : "https" }

    /// Starts the server on its data, and waits until it serves.
    package func start() throws {
        let (client, peer) = ("\(scheme)://127.0.0.1:\(port)", "http://\(peerPort.address)")
        let process = Process()
        process.executableURL = URL(fileURLWithPath: program)
        process.arguments = [
            "--name", "n1", "--data-dir", folder, "--log-level", "error", "--listen-client-urls", client,
            "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", "n1=\(peer)",
        ]
        if let certificate { process.arguments? += ["--cert-file", certificate, "--key-file", certificate] }
        process.standardOutput = FileHandle.nullDevice
        process.standardError = FileHandle.nullDevice
        try process.run()
        self.process = process
        for _ in 0..<600 {
            guard process.isRunning else { throw Failure(description: "etcd ended with \(process.terminationStatus)") }
            if (try? call("/health", [])) != nil { return }
            usleep(50_000)
        }
        throw Failure(description: "etcd does not respond")
    }

    /// Kills the server.
    package func stop() {
        guard let process else { return }
        kill(process.processIdentifier, SIGKILL)
        process.waitUntilExit()
        self.process = nil
    }

    /// Sends a request to the gateway, and waits until it is carried out.
    package func post(_ path: String, _ body: String) throws { try call("/v3/\(path)", ["-d", body]) }

    /// Turns logins on, with the user `root` and the password `a "b"`.
    package func requireLogin() throws {
        try post("auth/user/add", #"{"name":"root","password":"a \"b\""}"#)
        try post("auth/role/add", #"{"name":"root"}"#)
        try post("auth/user/grant", #"{"user":"root","role":"root"}"#)
        try post("auth/enable", "{}")
    }

    /// The version that the server reports, such as `3.6.16`.
    package func version() throws -> String {
        let file = folder + "/version.json"
        try call("/version", ["-o", file])
        return try JSONDecoder().decode([String: String].self, from: Data(contentsOf: URL(filePath: file)))[
            "etcdserver"] ?? ""
    }

    private func call(_ path: String, _ arguments: [String]) throws {
        let address = "\(scheme)://127.0.0.1:\(port)\(path)"
        try EtcdServer.run("curl", ["-s", "--insecure", "--fail", "--max-time", "10", address] + arguments)
    }

    /// Makes a certificate for 127.0.0.1, and writes it to a file with its key.
    package static func makeCertificate(_ file: String) throws {
        try run(
            "openssl",
            [
                "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2",
                "-subj", "/CN=etcd", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", file, "-out", file + ".crt",
            ])
        let certificate = try String(contentsOfFile: file + ".crt", encoding: .utf8)
        let key = try String(contentsOfFile: file, encoding: .utf8)
        try (certificate + key).write(toFile: file, atomically: true, encoding: .utf8)
        try FileManager.default.removeItem(atPath: file + ".crt")
    }

    private static func run(_ program: String, _ arguments: [String]) throws {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/" + program)
        process.arguments = arguments
        process.standardOutput = FileHandle.nullDevice
        process.standardError = FileHandle.nullDevice
        try process.run()
        process.waitUntilExit()
        guard process.terminationStatus == 0 else { throw Failure(description: "\(program) \(arguments) has failed") }
    }
}
