public import MartletBytes
public import MartletMetadata

/// The principal of a request, and its address.
public struct Requester: Hashable, Sendable {
    public let principal: Principal
    /// Further principals. A rule for any of them counts as one for the user.
    public let groups: [Principal]
    /// The ways in which a rule may spell the client's IP address.
    public let hosts: [Name]

    public init(_ principal: Principal, groups: [Principal] = [], hosts: [Name]) {
        self.principal = principal
        self.groups = groups
        self.hosts = hosts
    }

    fileprivate var principals: [Principal] { [principal] + groups + [.everybody] }
}

/// A decision with its reason.
public enum Ruling: Hashable, Sendable, CustomStringConvertible {
    case superUser
    case rule(AclBinding)
    /// No rule of anybody covers the resource, and `allow.everyone.if.no.acl.found` is set.
    case unguarded
    case nothingAllows

    public var isAllowed: Bool {
        switch self {
        case .superUser, .unguarded: true
        case .rule(let rule): rule.permission == .allow
        case .nothingAllows: false
        }
    }

    public var description: String {
        switch self {
        case .superUser: "super.users"
        case .rule(let rule): rule.text
        case .unguarded: "allow.everyone.if.no.acl.found"
        case .nothingAllows: "no rule allows it"
        }
    }
}

/// Decides as Kafka's StandardAuthorizer does (KIP-801): super users may do everything; else a rule that denies wins over
/// all that allow.
public struct Authorizer: Sendable {
    public var acls: AclsImage
    /// Returns the topics whose jobs have letters in a built-in dead-letter topic. Only a broker knows them.
    public var letterSources: @Sendable (_ topic: String) -> [String] = { _ in [] }
    private let superUsers: Set<Principal>
    private let allowsUnguarded: Bool

    /// - Parameters:
    ///   - superUsers: the value of `super.users`.
    ///   - allowsUnguarded: `allow.everyone.if.no.acl.found`.
    public init(_ acls: AclsImage, superUsers: String = "", allowsUnguarded: Bool = false) {
        self.acls = acls
        self.allowsUnguarded = allowsUnguarded
        self.superUsers = Set(
            superUsers.split(separator: ";").compactMap { entry in
                var text = entry.drop(while: \.isWhitespace)
                while text.last?.isWhitespace == true { text.removeLast() }
                return Principal(String(text))
            })
    }

    public func decide(_ requester: Requester, _ operation: AclOperation, _ resource: Resource) -> Ruling {
        if isSuperUser(requester) { return .superUser }
        if let topic = Self.letterTopic(of: resource) {
            return decideAccess(toLettersIn: topic, for: operation, by: requester)
        }
        var ruling = apply(requester, operation, resource)
        guard resource.type == .subject else { return ruling }
        // A rule for subjects can close those of a topic, but not open them.
        if let topic = resource.topicOfSubject, ruling.isAllowed || ruling == .nothingAllows {
            ruling = apply(requester, operation, topic)
        }
        // A serializer has to look its schema up, and its user may have no right to read the topic's records.
        return operation == .read && ruling == .nothingAllows ? decide(requester, .write, resource) : ruling
    }

    func apply(_ requester: Requester, _ operation: AclOperation, _ resource: Resource) -> Ruling {
        let patterns = acls.patterns(covering: resource.type, resource.name)
        guard !patterns.isEmpty else { return allowsUnguarded ? .unguarded : .nothingAllows }
        let principals = requester.principals
        var allowing: AclBinding?
        for pattern in patterns {
            for principal in principals {
                for rule in acls.rules(of: principal, with: pattern) where rule.applies(to: operation, by: requester) {
                    if rule.permission == .deny { return .rule(rule) }
                    allowing = allowing ?? rule
                }
            }
        }
        return allowing.map(Ruling.rule) ?? .nothingAllows
    }

    /// Whether there is any topic, existing or not, to which the requester may write. That is enough to get a producer
    /// id (KIP-679).
    public func allowsWritingAnyTopic(_ requester: Requester) -> Bool { allows(requester, .write, onAny: .topic) }

    /// Whether there is any resource of this type, existing or not, on which the requester may do the operation.
    public func allows(_ requester: Requester, _ operation: AclOperation, onAny type: ResourceType) -> Bool {
        func isAllowed(on name: String) -> Bool { decide(requester, operation, Resource(type, name)).isAllowed }
        // No resource has this name, so it represents every one that no narrower rule matches.
        let other = "\0"
        if isAllowed(on: other) { return true }
        return requester.principals.flatMap(acls.rules(of:)).contains { rule in
            let name = rule.pattern.name.text + (rule.pattern.kind == .prefixed ? other : "")
            switch (type, rule.pattern.type) {
            case (.subject, .subject): return isAllowed(on: name)
            case (.subject, .topic): return isAllowed(on: name + "-value")
            case (_, type): return rule.applies(to: operation, by: requester) && isAllowed(on: name)
            default: return false
            }
        }
    }

    public func isSuperUser(_ requester: Requester) -> Bool {
        superUsers.contains(requester.principal) || !superUsers.isDisjoint(with: requester.groups)
    }
}

extension AclBinding {
    fileprivate func applies(to wanted: AclOperation, by requester: Requester) -> Bool {
        guard covers(hosts: requester.hosts) else { return false }
        switch (permission, operation) {
        case (_, .all), (_, wanted): return true
        case (.allow, .read), (.allow, .write), (.allow, .delete), (.allow, .alter): return wanted == .describe
        case (.allow, .alterConfigs): return wanted == .describeConfigs
        default: return false
        }
    }
}

extension Authorizer {
    /// Those of the wanted rules that allow something which neither the present rules nor the other wanted ones allow.
    public func missing(of wanted: some Sequence<AclBinding>) -> [AclBinding] {
        var trial = self
        let implied: Set<AclOperation> = [.describe, .describeConfigs, .idempotentWrite]
        let ordered =
            wanted.filter { !implied.contains($0.operation) } + wanted.filter { implied.contains($0.operation) }
        return ordered.filter { rule in
            let requester = Requester(rule.principal, hosts: [])
            let resource = Resource(rule.pattern.type, rule.pattern.name.text)
            if rule.operation == .idempotentWrite, trial.allowsWritingAnyTopic(requester) { return false }
            guard !resource.name.isEmpty, trial.decide(requester, rule.operation, resource) == .nothingAllows else {
                return false
            }
            trial.acls.apply(AclRecord(rule))
            return true
        }.sorted()
    }
}
