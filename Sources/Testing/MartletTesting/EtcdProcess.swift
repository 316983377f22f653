import Glibc

/// An etcd of one member for a test: a process of its own, which ends with the test's process, however that ends.
final class EtcdProcess {
    /// `127.0.0.1:PORT`.
    var address: String { client.address }
    private let client: ReservedPort
    private let peer: ReservedPort
    /// The pipe to the shell that watches etcd. The shell kills etcd when this end is closed.
    private let watcher: UnsafeMutablePointer<FILE>

    /// Starts etcd, and waits until it accepts connections.
    ///
    /// - Parameters:
    ///   - program: a path, or a name to be found in PATH; nil for `etcd`.
    ///   - directory: for the data; it must exist.
    init(_ program: String?, in directory: String) throws(TestBrokerError) {
        let path = try EtcdProcess.find(program ?? "etcd")
        let data = "\(directory)/etcd"
        client = try ReservedPort()
        peer = try ReservedPort()
        let clientURL = "http://\(client.address)"
        let peerURL = "http://\(peer.address)"
        let arguments = [
            path, "--name", "test", "--data-dir", data, "--listen-client-urls", clientURL, "--advertise-client-urls",
            clientURL, "--listen-peer-urls", peerURL, "--initial-advertise-peer-urls", peerURL, "--initial-cluster",
            "test=\(peerURL)",
        ]
        let command = arguments.map(EtcdProcess.quoted).joined(separator: " ")
        let log = "\(data).log"
        let ended = "\(data).ended"
        // A command in the background has no standard input, unless it is given another descriptor of it.
        let script = """
            exec 3<&0
            \(command) >\(EtcdProcess.quoted(log)) 2>&1 3<&- &
            etcd=$!
            { cat <&3; kill -9 $etcd; } >/dev/null 2>&1 &
            wait $etcd
            echo $? >\(EtcdProcess.quoted(ended))
            """
        guard let watcher = EtcdProcess.run(script) else {
            throw TestBrokerError(description: "no shell can be started: \(String(cString: strerror(errno)))")
        }
        self.watcher = watcher
        while !client.acceptsConnections {
            if access(ended, F_OK) == 0 {
                pclose(watcher)
                throw TestBrokerError(description: "\(path) ends at once: \(EtcdProcess.lastLine(of: log))")
            }
            usleep(10_000)
        }
    }

    /// Kills etcd, and waits until it has ended.
    func stop() { pclose(watcher) }

    /// Starts a shell with a pipe to its standard input.
    private static func run(_ script: String) -> UnsafeMutablePointer<FILE>? {
        // A shell would wait forever for a process that has ended if it inherited a blocked SIGCHLD.
        var none = sigset_t()
        var blocked = sigset_t()
        sigemptyset(&none)
        pthread_sigmask(SIG_SETMASK, &none, &blocked)
        defer { pthread_sigmask(SIG_SETMASK, &blocked, nil) }
        return popen(script, "we")
    }

    private static func quoted(_ text: String) -> String {
        "'" + text.split(separator: "'", omittingEmptySubsequences: false).joined(separator: "'\\''") + "'"
    }

    private static func find(_ program: String) throws(TestBrokerError) -> String {
        let folders = getenv("PATH").map { String(cString: $0) }?.split(separator: ":") ?? []
        let places = program.contains("/") ? [program] : folders.map { "\($0)/\(program)" }
        if let found = places.first(where: { access($0, X_OK) == 0 }) { return found }
        throw TestBrokerError(
            description: """
                a cluster needs etcd, and there is no program \(program)\(program.contains("/") ? "" : " in PATH"). \
                On Debian and Ubuntu: sudo apt install etcd-server. Or name it: TestCluster(etcd: "/path/to/etcd")
                """)
    }

    private static func lastLine(of path: String) -> String {
        guard let file = fopen(path, "re") else { return "it has written nothing" }
        defer { fclose(file) }
        var line = "it has written nothing"
        var buffer = [CChar](repeating: 0, count: 4_096)
        while fgets(&buffer, Int32(buffer.count), file) != nil {
            line = String(
                decoding: buffer.prefix { $0 != 0 && $0 != 10 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
        }
        return line
    }
}
