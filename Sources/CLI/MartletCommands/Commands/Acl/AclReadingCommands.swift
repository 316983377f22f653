import MartletAdminCore
import MartletArgumentParsing
import MartletAuthorization
import MartletBytes
import MartletCommandSession
import MartletMetadata
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct AclListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "Show the rules",
            examples: [Example("those of one user, and those for everybody", "martlet acl list alice")],
            seeAlso: ["martlet acl explain"])
    }

    @Argument(valueName: "WHO", help: "A user, or Group:NAME.")
    var principal: Principal?
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let policy = try session.readPolicy()
            let headings = ["permission", "principal", "operation", "type", "pattern", "host"]
            var table = TextTable(headings, overflow: .wrap)
            for rule in policy.rules.sorted()
            where principal == nil || [principal, .everybody].contains(rule.principal) {
                let cells = [
                    "\(rule.permission)", "\(rule.principal)", rule.operation.name, rule.pattern.type.name,
                    rule.pattern.text, rule.host.text,
                ]
                table.append(cells)
                if json { session.write(rule.jsonLine) }
            }
            if !json, table.isEmpty { session.terminal.writeError("no rules\n") }
            if !json, !table.isEmpty { session.write(table.fitted) }
        }
    }
}

struct AclExplainCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "explain", abstract: "Say whether somebody may do something, and which rule decides",
            discussion: "The status is 1 if the rules refuse it. Rules for one address count only with --host.",
            examples: [
                Example("a topic", "martlet acl explain alice write orders"),
                Example(
                    "a consumer group, with a token that has a group",
                    "martlet acl explain alice read --group billing --member-of finance"),
            ], seeAlso: ["martlet acl list"])
    }

    @Argument(valueName: "WHO", help: "A user.")
    var principal: Principal
    @Argument(valueName: "OPERATION", help: "What the user does.")
    var operation: AclOperation
    @Argument(isRequired: false, valueName: "TOPIC", help: "Topics.")
    var topics: [String]
    @Option(valueName: "NAME", help: "A group in the user's OAuth token.")
    var memberOf: [String]
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Other resources") var scope: AclScopeOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let resources = try scope.resources(topics: topics)
        let groups = memberOf.map { Principal(type: "Group", name: Name($0)) }
        let requester = Requester(principal, groups: groups, hosts: try scope.hostSpellings())
        try ClusterSession.run(connection) { session in
            let policy = try session.readPolicy()
            let authorizer = policy.authorizer
            let explanations = resources.map {
                AccessExplanation(requester, operation, $0, by: authorizer, isEnforced: !policy.isObserving)
            }
            for (resource, explanation) in zip(resources, explanations) {
                let object = JSON(members: ["resource": .string("\(resource)")]).merging(explanation.json)
                session.write(output.choose(text(explanation, on: resource, session), object: object))
            }
            if policy.isObserving, !output.json {
                session.write("Nothing is refused while martlet.authorizer.mode is observe.\n")
            }
            guard explanations.allSatisfy(\.ruling.isAllowed) else { throw ExitCode.failure }
        }
    }

    private func text(_ explanation: AccessExplanation, on resource: Resource, _ session: ClusterSession) -> String {
        let ruling = explanation.ruling
        var command = explanation.missing.map { "grant \($0.arguments)" }
        if case .rule(let rule) = ruling, !ruling.isAllowed { command = "revoke --deny \(rule.arguments)" }
        let advice = command.map { "  to change that: \(session.hint("martlet acl \($0)"))\n" } ?? ""
        return "\(principal) may \(ruling.isAllowed ? "" : "not ")\(operation.name) \(resource)\n"
            + "  because: \(ruling.description.onOneLine)\n\(advice)"
    }
}

extension ClusterSession {
    /// Reads the policy, and says what it lacks.
    func readPolicy() throws -> AccessPolicy {
        let policy = try call(admin.acls.policy)
        if !policy.isOfMartlet {
            terminal.writeError("note: the broker's settings are not known, so super users and subjects are left out\n")
        }
        return policy
    }
}
