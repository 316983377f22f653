import Glibc
import MartletConfiguration
import MartletCryptography
import MartletFiles
import MartletPlainText
import MartletRuntime
import MartletSASL
import MartletTLS

/// `DIR/security`, with its certificate authority. Only their owner can read its files.
package struct SecurityFolder {
    /// The file with the settings for the first user, which all brokers get.
    static let users = "users.properties"

    let authority: TLSIdentity
    /// The path of the authority's key.
    let authorityKey: String
    private let path: String

    /// Makes the authority if there is none.
    init(data: String, authorityKey: String?) throws {
        path = SecurityFolder.path(in: data)
        let key = authorityKey ?? "\(path)/authority.key"
        let certificate = "\(path)/authority.pem"
        self.authorityKey = key
        guard access(certificate, F_OK) == 0 || access(key, F_OK) == 0 else {
            authority = try .authority(named: "Martlet authority \(SecurityFolder.secret().prefix(8))", days: 3_650)
            try SecurityFolder.write(authority.keyPEM, to: key)
            try SecurityFolder.write(authority.chainPEM, to: certificate)
            return
        }
        let files = ["ssl.key.location": key, "ssl.certificate.location": certificate]
        guard let found = try? TLSSettings({ files[$0] }).identities().first else {
            throw TLSError("\(certificate) and its key \(key) are needed: name the key by --authority-key FILE")
        }
        authority = found
    }

    static func path(in data: String) -> String { "\(data)/security" }

    /// Why a broker must not start: a log directory has this folder, and the settings would leave its data open.
    package static func refusal(of configuration: BrokerConfiguration) -> String? {
        configuration.logDirectories.map(path(in:)).first { access($0, F_OK) == 0 }.flatMap { folder in
            let brokers = ((try? RealFileSystem().list(folder)) ?? []).filter { $0.hasPrefix("broker-") }
            let file = "\(folder)/\(brokers.count == 1 ? brokers[0] : "broker-HOST")/server.properties"
            return configuration.refusal(
                ofDataWith: Protection.allCases, history: "this data was secured by 'martlet secure' (--config \(file))"
            )
        }
    }

    /// The path of a file in the folder.
    package subscript(name: String) -> String { "\(path)/\(name)" }

    func has(_ name: String) -> Bool { access(self[name], F_OK) == 0 }

    func write(_ name: String, _ text: String) throws { try SecurityFolder.write(text, to: self[name]) }

    /// Writes a new key and its certificate, for two years, into one file, so that both change at once.
    func issue(_ file: String, to name: String, isOrganization: Bool = false, hosts: [String]) throws {
        let identity = try authority.issue(to: name, isOrganization: isOrganization, hosts: hosts, days: 730)
        try write(file, identity.chainPEM + identity.keyPEM)
    }

    /// Counts from 1. The folders of the brokers cannot be counted: they may have been moved to their machines.
    func takeNodeID() throws -> Int {
        let id = ((try? readText(self["last-node-id"])).flatMap { Int($0.prefix(while: \.isNumber)) } ?? 0) + 1
        try write("last-node-id", "\(id)\n")
        return id
    }

    /// Java and librdkafka each get a file, since librdkafka refuses Java's keys.
    func makeFirstUser(_ user: String, at broker: HostPort) throws {
        let password = SecurityFolder.secret()
        let common = "bootstrap.servers=\(broker)\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512"
        try write(
            "client.properties",
            """
            \(common)
            sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
            username="\(user)" password="\(password)";
            ssl.truststore.type=PEM
            ssl.truststore.location=\(self["authority.pem"])

            """)
        try write(
            "librdkafka.properties",
            """
            \(common)
            sasl.username=\(user)
            sasl.password=\(password)
            ssl.ca.location=\(self["authority.pem"])

            """)
        let credentials = NamedCredential.text(user: user, password: password) { .secureRandom(count: $0) }
        try write(
            SecurityFolder.users,
            "super.users=User:\(user);User:CN=broker\nmartlet.sasl.initial.credentials=\(credentials)\n")
    }

    /// 160 random bits, as digits and letters.
    static func secret() -> String { [UInt8].secureRandom(count: 32).map { String($0 % 32, radix: 32) }.joined() }

    /// Replaces the file as a whole, since a running broker may read it.
    private static func write(_ text: String, to path: String) throws {
        let mask = umask(0o077)
        defer { umask(mask) }
        let files = RealFileSystem()
        let draft = "\(path).\(secret())"
        try files.createDirectory("/" + path.split(separator: "/").dropLast().joined(separator: "/"))
        let file = try files.open(draft, .replace)
        try file.writeAll(Array(text.utf8), at: 0)
        try file.sync()
        try files.rename(draft, to: path)
    }
}
