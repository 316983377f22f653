import Admin
import Authorization
import Bytes
import HTTPServer
import KafkaProtocol
import Metadata
import Runtime
import ServerAdmin
import TextFormats

enum AccessEndpoints {
    static var all: [Endpoint] {
        let ruleParameters = ["permission", "principal", "operation", "type", "pattern", "host"]
        return [
            Endpoint(.get, "/users", takes: listParameters) { call, parameters in
                let listing = try Listing<UserSummary>(
                    parameters, names: { [$0.name] }, keys: ["user": { .text($0.name) }])
                call.admin.users.list(completion: call.responding { listing.json($0) })
            },
            Endpoint(.put, "/users/{user}", takes: ["password"], setPassword),
            Endpoint(.delete, "/users/{user}") { call, _ in
                call.admin.users.delete(call["user"], completion: call.confirming())
            },
            Endpoint(.get, "/acls", takes: listParameters, listRules),
            Endpoint(.post, "/acls", takes: ruleParameters, createRule),
            Endpoint(.delete, "/acls", takes: ruleParameters, deleteRule),
            Endpoint(
                .get, "/acls/explain", takes: ["principal", "operation", "type", "name", "host", "memberOf"], explain),
        ]
    }

    private static func setPassword(_ call: APICall, _ parameters: Parameters) throws {
        try call.request.http.checkConfidentiality()
        let password = try parameters.requiredText("password")
        guard !password.isEmpty else { throw Problem(.badRequest, "'password' is empty") }
        call.admin.users.setPassword(password, of: call["user"], completion: call.confirming())
    }

    private static func listRules(_ call: APICall, _ parameters: Parameters) throws {
        let listing = try Listing<AclBinding>(
            parameters, names: { ["\($0.principal)", $0.pattern.text, $0.host.text] },
            keys: [
                "principal": { .text("\($0.principal)") }, "type": { .text($0.pattern.type.name) },
                "pattern": { .text($0.pattern.text) },
            ])
        call.admin.acls.rules(withSubjects: true, completion: call.responding { listing.json($0.sorted()) })
    }

    private static func createRule(_ call: APICall, _ parameters: Parameters) throws {
        let rule = try rule(parameters)
        if let flaw = rule.flaw { throw Problem(.badRequest, "no request could match this rule: \(flaw)") }
        call.admin.acls.create([rule], completion: call.confirming())
    }

    private static func deleteRule(_ call: APICall, _ parameters: Parameters) throws {
        let deleted = call.then { (rules: [AclBinding]) in
            guard !rules.isEmpty else { throw Problem(.notFound, "there is no such rule") }
            call.respond(.noContent)
        }
        call.admin.acls.delete([try rule(parameters)], completion: deleted)
    }

    /// Everybody may learn the rule that decides on their own requests.
    private static func explain(_ call: APICall, _ parameters: Parameters) throws {
        let (operation, type) = try action(parameters)
        let resource = type == .cluster ? .cluster : Resource(type, try parameters.requiredText("name"))
        let address = try parameters.value("host", "an IP address") {
            $0.stringValue.flatMap { SocketAddress($0, port: 0) }
        }
        let groups = try parameters.list("memberOf", of: "names", atMost: 100) {
            $0.stringValue.map { Principal(type: "Group", name: Name($0)) }
        }
        guard let authorizer = call.caller.authorizer else {
            throw Problem(.conflict, "there is no authorizer, so everything is allowed", code: .securityDisabled)
        }
        let explain = { (requester: Requester) in
            AccessExplanation(requester, operation, resource, by: authorizer, isEnforced: call.caller.isEnforced).json
        }
        guard let principal = try principal(parameters) else {
            guard address == nil, groups == nil else {
                throw Problem(.badRequest, "'host' and 'memberOf' need 'principal'")
            }
            return call.respond(HTTPResponse(explain(call.caller.requester)))
        }
        let respond = call.responding { (policy: AccessPolicy) in
            // Who is a super user is a setting.
            guard policy.isOfMartlet else { throw Problem.denied(.describeConfigs, .cluster, to: call.caller) }
            return explain(
                Requester(principal, groups: groups ?? [], hosts: address?.hostSpellings.map { Name($0) } ?? []))
        }
        call.admin.acls.policy(completion: respond)
    }

    private static func rule(_ parameters: Parameters) throws -> AclBinding {
        let (operation, type) = try action(parameters)
        let pattern = try parameters.value("pattern", "a name, or a prefix with * at its end") {
            $0.stringValue.flatMap { ResourcePattern(type, text: $0) }
        }
        let permission = try parameters.choice("permission", [("allow", AclPermission.allow), ("deny", .deny)])
        return try AclBinding(
            permission ?? parameters.missing("permission"), principal(parameters) ?? parameters.missing("principal"),
            operation,
            pattern ?? parameters.missing("pattern"), host: Name(parameters.text("host") ?? "*"))
    }

    private static func principal(_ parameters: Parameters) throws -> Principal? {
        try parameters.value("principal", "User:NAME or Group:NAME") { json in
            json.stringValue.map { Principal($0) ?? .user($0) }.flatMap { $0.name.isEmpty ? nil : $0 }
        }
    }

    private static func action(_ parameters: Parameters) throws -> (AclOperation, ResourceType) {
        try (
            parameters.choice("operation", AclOperation.allCases.map { ($0.name, $0) })
                ?? parameters.missing("operation"),
            parameters.choice("type", ResourceType.allCases.map { ($0.name, $0) }) ?? parameters.missing("type")
        )
    }
}
