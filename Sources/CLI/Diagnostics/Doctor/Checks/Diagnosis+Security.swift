import MartletAdminCore
import MartletClocks
import MartletPlainText
import MartletServerAdmin
import MartletTLS

/// Checks of certificates, ciphers and the login at etcd.
extension Diagnosis {
    package mutating func examine(_ facts: SecurityFacts, now: WallTime) {
        if let refusal = facts.openData {
            find(
                .error, "data.open", refusal, why: "The broker does not start.",
                fix: "name the server.properties that 'martlet secure' has written by --config")
        }
        for problem in facts.problems {
            find(
                .error, "tls.unusable", "\(problem)", why: "The broker does not start.",
                fix: "correct the setting, or let 'martlet secure' make keys and settings")
        }
        for (listener, suites) in facts.weakCipherSuites where !suites.isEmpty {
            find(
                .warning, "tls.ciphers", "the listener \(listener) allows \(named(suites))",
                why: "These lack forward secrecy or authenticated encryption.",
                fix: "remove them from ssl.cipher.suites, or remove the setting")
        }
        if let member = facts.openEtcd {
            find(
                .warning, "etcd.open", "etcd at \(member) responds without a certificate or a login",
                why: "Whoever can connect to it can read and change all topics, users and ACLs.",
                fix:
                    "let etcd ask for client certificates, as that of 'martlet cluster init' does, or turn its logins on"
            )
        }
        // An etcd without logins refuses a broker that has one.
        if let problem = facts.etcdProblem, facts.openEtcd == nil {
            find(
                .error, "etcd.unavailable", problem,
                why: "The broker cannot start without etcd. If it runs, topics, settings and leaders cannot change.",
                fix: """
                    stop no broker; start more than half of etcd's members, and check the settings martlet.metadata.store.*; \
                    martlet doctor --profile NAME says what the running brokers see
                    """)
        }
        let ends =
            facts.certificates.map { CertificateEnd($0, isAuthority: false) }
            + facts.authorities.map { CertificateEnd($0, isAuthority: true) }
        var seen: Set<CertificateEnd> = []
        for end in ends where !seen.contains(end) {
            seen.insert(end)
            examine(end, place: "this machine", now: now)
        }
    }
}

extension CertificateEnd {
    fileprivate init(_ certificate: Certificate, isAuthority: Bool) {
        self.init(subject: certificate.subject, timestamp: certificate.end * 1_000, isAuthority: isAuthority)
    }
}
