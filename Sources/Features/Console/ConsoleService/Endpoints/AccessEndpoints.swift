import MartletAdminCore
import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletHTTPServer
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletServerAdmin
import MartletTextFormats

/// Users and ACLs.
enum AccessEndpoints {
    static var all: [Endpoint] {
        let ruleParameters = ["permission", "principal", "operation", "type", "pattern", "host"]
        return [
            Endpoint(.get, path: "/users", parameters: listParameters, handler: listUsers),
            Endpoint(.put, path: "/users/{user}", parameters: ["password"], handler: setPassword),
            Endpoint(.delete, path: "/users/{user}", parameters: ["keepAcls"], handler: deleteUser),
            Endpoint(.get, path: "/acls", parameters: listParameters, handler: listRules),
            Endpoint(.post, path: "/acls", parameters: ruleParameters, handler: createRule),
            Endpoint(.delete, path: "/acls", parameters: ruleParameters, handler: deleteRule),
            Endpoint(
                .get, path: "/acls/explain",
                parameters: ["principal", "operation", "type", "name", "host", "memberOf"], handler: explain),
        ]
    }

    private static func listUsers(_ call: APICall, parameters: Parameters) throws {
        let listing = try Listing<UserSummary>(parameters, names: { [$0.name] }, keys: ["user": { .text($0.name) }])
        call.admin.users.list(completion: call.responding { listing.json($0) })
    }

    private static func deleteUser(_ call: APICall, parameters: Parameters) throws {
        let keepsAcls = try parameters.flag("keepAcls")
        let deleted: AdminCompletion<Void> = call.respondingNoContent()
        call.admin.users.delete(call[path: "user"], keepingAcls: keepsAcls) { deleted($0.map { _ in }) }
    }

    private static func setPassword(_ call: APICall, parameters: Parameters) throws {
        // The authenticator has not checked this for an anonymous request, whose body has a secret all the same.
        try call.worker.policy.checkConfidentiality(call.request.http)
        let password = try parameters.requiredText("password")
        guard !password.isEmpty else { throw Problem(.badRequest, detail: "'password' is empty") }
        call.admin.users.setPassword(password, of: call[path: "user"], completion: call.respondingNoContent())
    }

    private static func listRules(_ call: APICall, parameters: Parameters) throws {
        let listing = try Listing<AclBinding>(
            parameters, names: { ["\($0.principal)", $0.pattern.text, $0.host.text] },
            keys: [
                "principal": { .text("\($0.principal)") },
                "type": { .text($0.pattern.type.name) },
                "pattern": { .text($0.pattern.text) },
            ])
        call.admin.acls.rules(completion: call.responding { listing.json($0.sorted()) })
    }

    private static func createRule(_ call: APICall, parameters: Parameters) throws {
        let rule = try rule(parameters)
        if let objection = rule.objection {
            throw Problem(.badRequest, detail: "no request could match this rule: \(objection)")
        }
        call.admin.acls.create([rule], completion: call.respondingNoContent())
    }

    private static func deleteRule(_ call: APICall, parameters: Parameters) throws {
        let deleted = call.onSuccess { (rules: [RevokedRule]) in
            guard !rules.isEmpty else { throw Problem(.notFound, detail: "there is no such rule") }
            call.respond(.noContent)
        }
        call.admin.acls.revoke([try rule(parameters)], completion: deleted)
    }

    /// Responds with the rule that decides on an operation.
    ///
    /// This reads the authorizer directly, so no broker's handler protects it. Everybody may learn the rule for their
    /// own requests. For another principal, the caller must be able to fetch the ACLs and the cluster's settings.
    private static func explain(_ call: APICall, parameters: Parameters) throws {
        let operation = try operation(parameters)
        let type = try resourceType(parameters)
        let resource = type == .cluster ? .cluster : Resource(type, try parameters.requiredText("name"))
        let address = try parameters.parsedText("host", expected: "an IP address") { SocketAddress($0, port: 0) }
        let groupNames = try parameters.list("memberOf", of: "names", atMost: 100, read: \.stringValue)
        let groups = groupNames?.map { Principal(type: "Group", name: Name($0)) }
        guard let authorizer = call.caller.authorizer else {
            throw Problem(
                .conflict, detail: "there is no authorizer, so everything is allowed", code: .securityDisabled)
        }
        let explain = { (requester: Requester) in
            AccessExplanation(requester, operation, resource, by: authorizer, isEnforced: call.caller.isEnforced).json
        }
        guard let principal = try principal(parameters) else {
            // With made-up groups or addresses, a user could probe the rules of others.
            guard address == nil, groups == nil else {
                throw Problem(.badRequest, detail: "'host' and 'memberOf' need 'principal'")
            }
            call.respond(HTTPResponse(explain(call.caller.requester)))
            return
        }
        let respond = call.responding { (policy: AccessPolicy) in
            // The explanation shows who is a super user. That is a setting, which the caller has to be able to read.
            guard policy.isOfMartlet else { throw Problem.denied(.describeConfigs, on: .cluster, to: call.caller) }
            let hosts = address?.hostSpellings.map { Name($0) } ?? []
            return explain(Requester(principal, groups: groups ?? [], hosts: hosts))
        }
        call.admin.acls.policy(completion: respond)
    }

    private static func rule(_ parameters: Parameters) throws -> AclBinding {
        let operation = try operation(parameters)
        let type = try resourceType(parameters)
        let pattern = try parameters.parsedText("pattern", expected: "a name, or a prefix with * at its end") { text in
            ResourcePattern(type, text: text)
        }
        let permissions: [(String, AclPermission)] = [("allow", .allow), ("deny", .deny)]
        let permission: AclPermission =
            try parameters.choice("permission", among: permissions) ?? parameters.missing("permission")
        let principal: Principal = try principal(parameters) ?? parameters.missing("principal")
        let requiredPattern: ResourcePattern = try pattern ?? parameters.missing("pattern")
        let host = try parameters.text("host") ?? "*"
        return AclBinding(permission, principal, operation, requiredPattern, host: Name(host))
    }

    private static func principal(_ parameters: Parameters) throws -> Principal? {
        try parameters.parsedText("principal", expected: "User:NAME or Group:NAME") { text -> Principal? in
            let principal = Principal(text) ?? .user(text)
            return principal.name.isEmpty ? nil : principal
        }
    }

    private static func operation(_ parameters: Parameters) throws -> AclOperation {
        let choices = AclOperation.allCases.map { ($0.name, $0) }
        return try parameters.choice("operation", among: choices) ?? parameters.missing("operation")
    }

    private static func resourceType(_ parameters: Parameters) throws -> ResourceType {
        let choices = ResourceType.allCases.map { ($0.name, $0) }
        return try parameters.choice("type", among: choices) ?? parameters.missing("type")
    }
}
