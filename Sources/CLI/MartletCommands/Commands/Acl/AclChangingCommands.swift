import MartletAdminCore
import MartletArgumentParsing
import MartletAuthorization
import MartletCommandSession
import MartletDeclarations
import MartletMetadata
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct AclGrantCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "grant", abstract: "Give somebody a role",
            discussion: """
                A reader reads topics and subjects, is a member of groups, and sees the cluster's state and settings. A writer \
                writes to topics, registers schemas, and uses transactional ids. An admin may do everything with the \
                resources that are named; the admin of the cluster can grant any permission.
                """,
            examples: [
                Example("a consumer", "martlet acl grant alice reader 'orders.*' --group 'billing*'"),
                Example("a transactional producer", "martlet acl grant shop writer orders --transactional-id 'shop-*'"),
                Example("a team that manages its own topics", "martlet acl grant Group:search admin 'search.*'"),
            ], seeAlso: ["martlet acl revoke"])
    }

    @OptionGroup var arguments: AclRuleArguments
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let rules = try arguments.newRules(.allow)
        try ClusterSession.run(connection) { session in
            try session.add(rules, output)
            if arguments.role == .reader, !arguments.topics.isEmpty, arguments.scope.group.isEmpty {
                let command = "martlet acl grant \(arguments.principal.argumentText.shellWord) reader --group 'NAME'"
                session.terminal.writeError("A member of a consumer group also needs: \(session.hint(command))\n")
            }
            try session.noteIfUnknown(arguments.principal)
        }
    }
}

struct AclDenyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "deny", abstract: "Forbid a role, whatever is granted",
            examples: [Example("make an exception", "martlet acl deny alice reader orders.cards")],
            seeAlso: ["martlet acl revoke"])
    }

    @OptionGroup var arguments: AclRuleArguments
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let rules = try arguments.newRules(.deny)
        try ClusterSession.run(connection) { session in
            try session.add(rules, output)
            try warnOfNoEffect(session)
            try session.noteIfUnknown(arguments.principal)
        }
    }

    private func warnOfNoEffect(_ session: ClusterSession) throws {
        guard case .success(let policy) = try session.wait(session.admin.acls.policy) else { return }
        if let warning = policy.authorizer.superUserWarning(denying: arguments.principal) {
            session.terminal.warn(warning)
        }
        session.warnIfObserving(policy)
    }
}

struct AclRevokeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "revoke", abstract: "Take back a grant or a denial",
            discussion:
                "Removes the rules that the same arguments have made. The status is 1 if one of them does not exist.",
            examples: [Example("take a role back", "martlet acl revoke alice reader 'orders.*'")],
            seeAlso: ["martlet acl list"])
    }

    @OptionGroup var arguments: AclRuleArguments
    @Flag(help: "Take back a denial.")
    var deny = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let rules = try arguments.rules(deny ? .deny : .allow)
        try ClusterSession.run(connection) { session in
            let revoked = try session.call { session.admin.acls.revoke(rules, completion: $0) }
            for each in revoked { show(each, session) }
            let removed = Set(revoked.map(\.rule.canonical))
            let missing = rules.filter { !removed.contains($0.canonical) }
            for rule in missing { session.terminal.writeError("there is no rule to \(rule.text.onOneLine)\n") }
            try warnOfRemainingAccess(after: rules, removed: revoked.map(\.rule), session)
            guard missing.isEmpty else { throw ExitCode.failure }
        }
    }

    private func show(_ revoked: RevokedRule, _ session: ClusterSession) {
        let rule = revoked.rule
        session.write(output.choose("removed: \(rule.text.onOneLine)\n", result: "removed", of: rule.json))
        guard revoked.wasMirrored else { return }
        session.terminal.warn("a mirror may add this rule again, unless you remove it at the source")
    }

    private func warnOfRemainingAccess(after named: [AclBinding], removed: [AclBinding], _ session: ClusterSession)
        throws
    {
        // The caller may just have revoked their own permission to read the rules.
        guard case .success(var policy) = try session.wait(session.admin.acls.policy) else { return }
        if !deny { session.warnIfObserving(policy) }
        // Kafka's brokers learn of a change a moment after it was made.
        policy.rules.removeAll { removed.contains($0) }
        let rulings = named.compactMap(policy.authorizer.remainingAccess(after:))
        session.warn(rulings.map { "\(arguments.principal) still has access by: \($0)" })
    }
}

struct AclSuggestCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "suggest", abstract: "Make rules from what clients do",
            discussion: """
                With martlet.authorizer.mode=observe each broker remembers, until it stops, what it would have refused. This prints \
                the commands that allow it. Read them first: they allow whatever anybody has tried. Nothing is suggested \
                against a rule that denies. Rules for clients without a login, for changes of the cluster and for topics \
                that begin with _ are only printed as comments.
                """,
            examples: [Example("print the commands", "martlet acl suggest")], seeAlso: ["martlet acl grant"])
    }

    @OptionGroup var mode: ExecutionOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let policy = try session.readPolicy()
            guard policy.isOfMartlet else {
                session.terminal.writeError("error: only brokers of Martlet observe what they would refuse\n")
                throw ExitCode.failure
            }
            let rules = try session.call { session.admin.acls.suggestions(for: policy, completion: $0) }
            try suggest(rules, session)
        }
    }

    private func suggest(_ rules: [AclBinding], _ session: ClusterSession) throws {
        if rules.isEmpty { session.terminal.writeError("no rule is missing for what was observed\n") }
        for rule in rules where !rule.isSafeToSuggest {
            session.write(output.choose("# not suggested: \(rule.text.onOneLine)\n", result: "unsafe", of: rule.json))
        }
        let safe = rules.filter(\.isSafeToSuggest)
        if mode.execute { return try session.add(safe, output) }
        for rule in safe {
            session.write(
                output.choose(
                    session.hint("martlet acl grant \(rule.arguments)") + "\n", result: "suggested", of: rule.json))
        }
    }
}

extension ClusterSession {
    fileprivate func warnIfObserving(_ policy: AccessPolicy) {
        if policy.isObserving { terminal.warn(Authorizer.observeModeWarning) }
    }

    /// Adds rules and prints them.
    fileprivate func add(_ rules: [AclBinding], _ output: OutputOptions) throws {
        func show(_ added: [AclBinding]) {
            for rule in added {
                write(output.choose("added: \(rule.text.onOneLine)\n", result: "added", of: rule.json))
            }
        }
        try call { admin.acls.create(rules, report: show, completion: $0) }
    }
}
