import MartletAdminCore
import MartletBytes
import MartletConfiguration
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletMetadata
import MartletMirrorTools
import MartletMirroring
import MartletPlainText
import MartletServerAdmin

extension CheckList {
    private static let allowsEveryone = "allow.everyone.if.no.acl.found"

    mutating func checkAcls() {
        let source = facts.source
        let target = facts.target
        let quotas = facts.quotaCount.map { ", \(counted($0, "quota"))" } ?? ""
        switch facts.mirror.settings.rules {
        case .none: return diagnosis.observe("rules", "ACLs and quotas are not mirrored")
        case .covering: diagnosis.observe("rules", "only ACLs that cover what is mirrored, and no quotas")
        case .all:
            let acls = source.hasAuthorizer == nil ? "an unknown number of ACLs" : counted(source.acls.count, "ACL")
            diagnosis.observe("rules", acls + quotas)
        }
        if !source.acls.isEmpty, target.hasAuthorizer == false {
            let admins = source.superUsers.map(\.description).sorted().joined(separator: ";")
            diagnosis.find(
                .warning, "acl.unenforced", "the source has ACLs, and this cluster has no authorizer",
                why: "They are mirrored, but everybody may do everything until there is one.",
                fix: "put this into the brokers' settings file, and restart them (docs/operate/SECURITY.md):"
                    + lines([
                        "authorizer.class.name=\(BrokerKeys.standardAuthorizer)",
                        "super.users=\(admins.isEmpty ? "User:admin" : admins)",
                    ]))
        }
        if facts.failedQueries.contains(where: { $0.ofSource && $0.error.code == .broker(.clusterAuthorizationFailed) })
        {
            diagnosis.find(
                .warning, "login.restricted", "the login at the source is restricted",
                why: "Topics and groups that it may not see are neither listed nor mirrored.",
                fix: "allow it Read, Describe and DescribeConfigs on all topics, Describe on all groups and "
                    + "transactional ids, and Describe and DescribeConfigs on the cluster")
        }
        if target.hasAuthorizer == true { checkLockOuts() }
    }

    private mutating func checkLockOuts() {
        let source = facts.source
        let target = facts.target
        let isOpenHere = target[CheckList.allowsEveryone] == "true"
        let mayBeOpen = source[CheckList.allowsEveryone] == "true" || source.hides(CheckList.allowsEveryone)
        if !isOpenHere, source.hasAuthorizer == false || mayBeOpen {
            diagnosis.find(
                .warning, "acl.stricter", "clients that need no ACL at the source would be refused here",
                why:
                    "Without an authorizer, or with \(CheckList.allowsEveryone)=true, everybody may use what has no ACL.",
                fix: "give them permissions by 'martlet acl grant'; with \(BrokerKeys.authorizerMode)=observe, "
                    + "'martlet acl suggest' finds out which")
        }
        let newlyGuarded = Set(source.acls.map(\.pattern)).subtracting(target.acls.map(\.pattern))
        let own = facts.ownTopics.sorted().filter { name in
            newlyGuarded.contains { $0.type == .topic && $0.covers(Name(name)) }
        }
        let reached = own + (newlyGuarded.contains { $0.type == .cluster } ? ["the cluster itself"] : [])
        let denies = source.acls.contains { $0.permission == .deny && newlyGuarded.contains($0.pattern) }
        if facts.mirror.settings.rules == .all, !reached.isEmpty, isOpenHere || denies || !own.isEmpty {
            diagnosis.find(
                .warning, "acl.reach", "the source's ACLs will also apply to \(named(reached))",
                why: "They can let its users in, and lock out those who work here now, unless these are super.users.",
                fix:
                    "compare them by 'martlet acl list', or add --acls covering, which narrows them to what is mirrored"
            )
        }
        let admins = source.superUsers.subtracting(target.superUsers).map(\.description).sorted()
        guard !admins.isEmpty || source.hides("super.users") else { return }
        diagnosis.find(
            .warning, "acl.super.users", "the source has super users",
            why: "They need no ACLs there, so none are mirrored for them.",
            fix: "add those that are still needed to super.users in the brokers' settings file"
                + (admins.isEmpty ? "; Kafka does not report them, its own file has them" : ":" + lines(admins)))
    }

    mutating func checkLogins() {
        let source = facts.source
        let target = facts.target
        let named = (source.acls.map(\.principal) + source.superUsers)
            .filter { $0.type == "User" && $0 != .everybody && $0 != .anonymous }.map(\.name.text)
        // A name with = is the subject of a certificate.
        let others = Set(named).subtracting(source.users).subtracting(target.users).filter { !$0.contains("=") }
        let users = source.users.subtracting(target.users)
        if !users.isEmpty {
            diagnosis.find(
                .warning, "user.password", "a new password is needed for \(counted(users.count, "user"))",
                why: "Kafka never gives out passwords.",
                fix: "set the old one again, or a new one:" + commands(adding: users))
        }
        let othersKeepTheirLogin = source.usesKerberos && target.usesKerberos && !source.usesPlain
        if !others.isEmpty, !othersKeepTheirLogin {
            diagnosis.find(
                .warning, "user.unknown",
                "the source has permissions for \(counted(others.count, "user")) without a password here",
                why: "They may log in there by PLAIN. With a certificate, OAuth or Kerberos they need no password.",
                fix: "give a password to those who need one:" + commands(adding: others))
        }
        if source.usesKerberos { checkKerberos() }
        if !facts.tokens.isEmpty {
            diagnosis.find(
                .warning, "login.tokens", "\(counted(facts.tokens.count, "delegation token")) will not work here",
                why: "Tokens are not mirrored. The list has those that the login of --from-config may see.",
                fix: "have their owners create new ones here:"
                    + lines(facts.tokens.map { "\($0.id) of \($0.owner)" }.sorted()))
        }
    }

    private func commands(adding users: Set<String>) -> String {
        lines(users.sorted().map { hint("martlet user create \($0.shellWord)") })
    }

    private mutating func checkKerberos() {
        let source = facts.source
        let target = facts.target
        guard target.usesKerberos else {
            return diagnosis.find(
                .warning, "login.gssapi", "the source takes logins by Kerberos (GSSAPI), and this cluster does not",
                why: "Those clients would be refused here.",
                fix:
                    "give these brokers a listener with GSSAPI, a keytab and the source's sasl.kerberos.* (docs/operate/KERBEROS.md)"
            )
        }
        let keys = ["sasl.kerberos.service.name", BrokerSetting.saslKerberosPrincipalToLocalRules.name]
        for key in keys {
            guard let value = source[key], value != target[key] else { continue }
            diagnosis.find(
                .warning, "login.gssapi.settings", "\(key) differs from the source's",
                why: "Clients may ask for another service's ticket, or become other users than their ACLs name.",
                fix: "put this into the brokers' settings file, and restart them:" + lines(["\(key)=\(value)"]))
        }
    }
}

extension ImportFacts.Cluster {
    /// GSSAPI is Kafka's default, which counts only where a listener has SASL and no mechanisms of its own.
    fileprivate var usesKerberos: Bool {
        guard chosenMechanisms.isEmpty else { return chosenMechanisms.contains { $0.contains("GSSAPI") } }
        let protocols = settings["listener.security.protocol.map"].flatMap { $0.source == .builtIn ? nil : $0.value }
        return [self["listeners"], protocols].contains { $0?.contains("SASL_") == true }
    }

    fileprivate var usesPlain: Bool { chosenMechanisms.contains { $0.contains("PLAIN") } }

    /// The values of `sasl.enabled.mechanisms` that are set, for all listeners or for one.
    private var chosenMechanisms: [String] {
        settings.values.filter { $0.name.hasSuffix("sasl.enabled.mechanisms") && $0.source != .builtIn }.map {
            $0.value ?? ""
        }
    }
}
