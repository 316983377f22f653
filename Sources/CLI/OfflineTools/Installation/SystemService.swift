import Glibc

/// A service of systemd, which runs as the user with the same name. Martlet's package has its unit and its user.
struct SystemService {
    let name: String
    let group: gid_t
    private let user: uid_t

    init(_ name: String) throws {
        guard let account = getpwnam(name) else {
            throw SetupError("this machine has no user \(name): install Martlet's Debian package first")
        }
        self.name = name
        user = account.pointee.pw_uid
        group = account.pointee.pw_gid
    }

    /// Whether its process runs, even if that is not ready yet.
    func isRunning() throws -> Bool {
        try SystemProgram.succeeds("sh", ["-c", "test \"$(systemctl show --property MainPID --value \(name))\" != 0"])
    }

    /// Starts it now unless it runs, and at each boot. It does not wait until the service is ready.
    func start() throws {
        try SystemProgram.run("systemctl", ["enable", "--quiet", name])
        try SystemProgram.run("systemctl", ["start", "--no-block", name])
    }

    func stop() throws { try SystemProgram.run("systemctl", ["stop", name]) }

    /// Adds lines to the unit. They apply from its next start on.
    func writeDropIn(_ text: String) throws {
        try PrivateFolder(path: "/etc/systemd/system/\(name).service.d", readers: 0).write(text, to: "cluster.conf")
        try SystemProgram.run("systemctl", ["daemon-reload"])
    }

    /// Creates a directory if it is missing, and gives it to the service's user.
    func takeDirectory(_ path: String) throws {
        try SystemProgram.run("install", ["--directory", "--mode=0750", "--owner=\(user)", "--group=\(group)", path])
    }

    /// - Throws: if the service does not run, and another program listens on one of its ports.
    func checkPorts(_ ports: [UInt16]) throws {
        guard try !isRunning(), let taken = ports.first(where: { !MachineHost.isFree(port: $0) }) else { return }
        throw SetupError("another program listens on port \(taken), which \(name) needs: 'ss -ltnp' shows which")
    }
}
