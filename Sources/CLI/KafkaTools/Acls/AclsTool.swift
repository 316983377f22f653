import MartletAdminCore
import MartletArgumentParsing
import MartletAuthorization
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaToolSyntax
import MartletMetadata
import MartletServerAdmin

/// `kafka-acls`.
struct AclsTool: ToolCommand {
    private enum Action {
        case add([AclBinding])
        case remove(asksFirst: Bool)
        /// Without principals, the rules of everybody are listed.
        case list(principals: [Principal])
    }

    static let summary = "Lists, adds and removes ACLs."
    static let options =
        ToolConnection.adminOptions + [
            ToolOption("add", .flag, help: "Add ACLs."),
            ToolOption("remove", .flag, help: "Remove ACLs. Without a principal: all ACLs of the resources."),
            ToolOption("force", .flag, help: "Remove them without asking."),
            ToolOption("list", .flag, help: "List the ACLs of the resources, or all."),
            ToolOption("principal", .values, help: "List only the ACLs of this principal."),
        ] + AclSelection.options

    private let connection: ToolConnection
    private let selections: [AclSelection]
    private let action: Action

    init(_ arguments: ToolArguments) throws {
        let name = try arguments.exactlyOne(of: ["list", "add", "remove"])
        try arguments.check(
            "list", excludes: ["producer", "consumer", "allow-principal", "allow-host", "deny-principal", "deny-host"])
        try arguments.check("principal", needs: ["list"])
        selections = try AclSelection.all(in: arguments)
        if name != "list", selections.isEmpty {
            throw ToolError("You must provide at least one resource: --topic <topic> or --cluster or --group <group>")
        }
        switch name {
        case "list": action = .list(principals: try AclSelection.principals(of: "principal", in: arguments))
        case "add": action = .add(try selections.flatMap(Self.rules))
        default: action = .remove(asksFirst: !arguments.has("force"))
        }
        connection = try ToolConnection(admin: arguments)
    }

    func run() throws {
        switch action {
        case .add(let rules): try run { try add(rules, in: $0) }
        case .list(let principals): try run { try list(for: principals, in: $0) }
        case .remove(let asksFirst):
            // The questions come before the session, in which Ctrl-C could not interrupt the wait for an answer.
            let confirmed = asksFirst ? try selections.filter(Self.confirmRemoval) : selections
            if !confirmed.isEmpty { try run { try remove(confirmed, in: $0) } }
        }
    }

    /// Kafka's tool prints its errors on standard output.
    private func run(_ body: (ClusterSession) throws -> Void) throws {
        try connection.run { session in
            do {
                try body(session)
            } catch let error as ClientError {
                session.write("Error while executing ACL command: \(error.javaText)\n")
                throw error
            }
        }
    }

    private func add(_ rules: [AclBinding], in session: ClusterSession) throws {
        let existing = try findRules(in: session)
        for rule in rules where existing.contains(rule) {
            session.write("Acl (pattern=\(rule.resource.javaText), entry=\(rule.entry.javaText)) already exists.\n")
        }
        let missing = rules.filter { !existing.contains($0) }
        for (resource, entries) in Self.byResource(missing) {
            session.write("Adding ACLs for resource `\(resource.javaText)`: \n \(Self.lines(of: entries))\n\n")
        }
        // The existing ones are sent too, because the broker that has listed them may have missed their removal.
        try session.call { session.admin.acls.create(rules, report: { _ in }, completion: $0) }
    }

    private func remove(_ confirmed: [AclSelection], in session: ClusterSession) throws {
        let filters = confirmed.flatMap { selection -> [DeleteAclsRequest.DeleteAclsFilter] in
            selection.entries.isEmpty
                ? [selection.resource.filter()] : selection.entries.map { selection.resource.filter(for: $0) }
        }
        _ = try session.call { session.admin.acls.delete(matching: filters, completion: $0) }
    }

    private func list(for principals: [Principal], in session: ClusterSession) throws {
        func show(_ rules: some Sequence<AclBinding>) {
            for (resource, entries) in Self.byResource(rules.sorted()) {
                session.write("Current ACLs for resource `\(resource.javaText)`:\n\(Self.lines(of: entries))\n\n")
            }
        }
        let rules = try findRules(in: session)
        if principals.isEmpty { show(rules) }
        for principal in principals {
            session.write("ACLs for principal `\(principal)`\n")
            show(rules.filter { $0.principal == principal })
        }
    }

    /// Finds the rules of the selected resources, or all rules if none is selected.
    private func findRules(in session: ClusterSession) throws -> Set<AclBinding> {
        let requests: [DescribeAclsRequest] =
            selections.isEmpty ? [DescribeAclsRequest(allOf: nil)] : selections.map { $0.resource.filter() }
        var rules: Set<AclBinding> = []
        for request in requests {
            let response = try session.call { session.admin.acls.describe(request, at: .controller, completion: $0) }
            rules.formUnion(response.rules)
        }
        return rules
    }

    private static func rules(of selection: AclSelection) throws -> [AclBinding] {
        guard let pattern = selection.resource.pattern else {
            throw ToolError("--resource-pattern-type must be literal or prefixed when adding ACLs.")
        }
        guard !selection.entries.isEmpty else {
            throw ToolError("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
        }
        return selection.entries.map {
            AclBinding($0.permission, $0.principal, $0.operation, pattern, host: Name($0.host))
        }
    }

    private static func confirmRemoval(of selection: AclSelection) throws -> Bool {
        let filter = "resource filter `\(selection.resource.javaText)`? (y/n)\n"
        let subject =
            selection.entries.isEmpty
            ? "delete all ACLs for" : "remove ACLs: \n \(lines(of: selection.entries)) \n from"
        try Terminal.current().write("Are you sure you want to \(subject) \(filter)")
        guard let answer = readLine() else {
            throw ToolError("the input has no answer; --force removes without asking")
        }
        return answer.lowercased() == "y"
    }

    private static func byResource(_ rules: [AclBinding]) -> [(resource: AclResource, entries: [AclEntry])] {
        let grouped = Dictionary(grouping: rules, by: \.resource)
        return grouped.map { ($0.key, $0.value.map(\.entry)) }.sorted { $0.0.javaText < $1.0.javaText }
    }

    private static func lines(of entries: [AclEntry]) -> String {
        entries.map { "\t\($0.javaText)" }.joined(separator: "\n")
    }
}
