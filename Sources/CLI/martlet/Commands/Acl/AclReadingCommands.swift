import Admin
import ArgumentParsing
import Authorization
import Bytes
import CommandSession
import Metadata
import PlainText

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
            session.readPolicy { policy in
                let headings = ["permission", "principal", "operation", "type", "pattern", "host"]
                var table = TextTable(headings)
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
                if !json, !table.isEmpty { session.write(table.text) }
                session.finish()
            }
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
    @OptionGroup(title: "Other resources") var scope: AclScopeOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let resources = try scope.resources(topics: topics)
        let groups = memberOf.map { Principal(type: "Group", name: Name($0)) }
        let requester = Requester(principal, groups: groups, hosts: try scope.hostSpellings())
        try ClusterSession.run(connection) { session in
            session.readPolicy { policy in
                let authorizer = policy.authorizer
                let rulings = resources.map { authorizer.decide(requester, operation, $0) }
                for (resource, ruling) in zip(resources, rulings) { explain(ruling, on: resource, session) }
                if policy.isObserving {
                    session.write("Nothing is refused while martlet.authorizer.mode is observe.\n")
                }
                session.finish(rulings.allSatisfy(\.isAllowed) ? .success : .failure)
            }
        }
    }

    private func explain(_ ruling: Ruling, on resource: Resource, _ session: ClusterSession) {
        session.write("\(principal) may \(ruling.isAllowed ? "" : "not ")\(operation.name) \(resource)\n")
        session.write("  because: \(ruling.description.printable)\n")
        let guarded = resource.topicOfSubject ?? resource
        var command =
            "grant " + AclBinding(.allow, principal, operation, ResourcePattern(guarded.type, guarded.name)).arguments
        if case .rule(let rule) = ruling { command = "revoke --deny \(rule.arguments)" }
        if !ruling.isAllowed { session.write("  to change that: \(session.hint("martlet acl \(command)"))\n") }
    }
}

extension ClusterSession {
    /// Reads the policy, or fails the command.
    func readPolicy(then: @escaping (AccessPolicy) -> Void) {
        call(admin.acls.policy) { [self] policy in
            if !policy.isOfMartlet {
                terminal.writeError(
                    "note: the broker's settings are not known, so super users and subjects are left out\n")
            }
            then(policy)
        }
    }
}
