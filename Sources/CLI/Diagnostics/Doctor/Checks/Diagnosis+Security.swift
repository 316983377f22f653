import MartletAdminCore
import MartletClocks
import MartletPlainText
import MartletServerAdmin
import MartletTLS

/// Checks of certificates, ciphers and the login at etcd.
extension Diagnosis {
    private static let notice = Interval.seconds(30 * 86_400)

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
                .warning, "etcd.open", "etcd at \(member) responds without a login",
                why: "Whoever can connect to it can read and change all topics, users and ACLs.",
                fix: "martlet secure --etcd etcds://\(member)/NAME prints the commands that turn logins on")
        }
        // Large trust stores have authorities that ended long ago, and that nobody misses.
        let certificates = facts.certificates + facts.authorities.filter { $0.endTime > now - Diagnosis.notice }
        var seen: Set<String> = []
        for certificate in certificates where seen.insert(certificate.pem).inserted { examineEnd(certificate, now) }
    }

    private mutating func examineEnd(_ certificate: Certificate, _ now: WallTime) {
        guard certificate.endTime < now + Diagnosis.notice else { return }
        let word = certificate.endTime < now ? "ended" : "ends"
        find(
            certificate.endTime < now ? .error : .warning, "certificate.\(word)",
            "the certificate of \(certificate.subject.printable) \(word) at \(Instant.text(certificate.endTime.timestamp))",
            why: "No connection that depends on it can be made after that.",
            fix: "replace its file, which a running broker notices; if 'martlet secure' has made it, call that again")
    }
}

extension Certificate {
    fileprivate var endTime: WallTime { WallTime(timestamp: end * 1_000) }
}
