import MartletBytes
public import MartletKafkaMessages
public import MartletMetadata

/// Why the fields of a message are no rule.
public struct InvalidAcl: Error, Sendable {
    public let message: String
}

extension AclBinding {
    /// - Throws: `InvalidAcl` if a code is unknown or only valid in filters, or the principal or resource name is
    ///   invalid.
    public init(_ row: CreateAclsRequest.AclCreation) throws(InvalidAcl) {
        guard let type = ResourceType(rawValue: row.resourceType),
            let kind = ResourcePattern.Kind(rawValue: row.resourcePatternType),
            let operation = AclOperation(rawValue: row.operation),
            let permission = AclPermission(rawValue: row.permissionType)
        else {
            throw InvalidAcl(message: "A rule needs a definite resource type, pattern type, operation and permission.")
        }
        guard let principal = Principal(row.principal) else {
            throw InvalidAcl(message: "A principal has the form TYPE:NAME, as in User:alice.")
        }
        guard !row.resourceName.isEmpty else { throw InvalidAcl(message: "Invalid empty resource name") }
        guard type != .cluster || Name(row.resourceName) == Resource.cluster.name else {
            throw InvalidAcl(message: "The only valid name for the CLUSTER resource is kafka-cluster")
        }
        self.init(
            permission, principal, operation, ResourcePattern(type, Name(row.resourceName), kind), host: Name(row.host))
    }
}

extension CreateAclsRequest.AclCreation {
    public init(_ rule: AclBinding) {
        self.init()
        (resourceType, resourceName, resourcePatternType) = rule.pattern.fields
        (principal, host, operation, permissionType) = rule.entryFields
    }
}

extension DeleteAclsResponse.DeleteAclsMatchingAcl {
    public init(_ rule: AclBinding) {
        self.init()
        errorMessage = nil
        (resourceType, resourceName, patternType) = rule.pattern.fields
        (principal, host, operation, permissionType) = rule.entryFields
    }
}

extension DescribeAclsResponse {
    /// - Parameters:
    ///   - rules: sorted.
    ///   - image: if it is given, the rules are described with their origins and owners.
    public init(_ rules: [AclBinding], origins image: ClusterImage? = nil) {
        self.init()
        for (index, rule) in rules.enumerated() {
            if index == 0 || rules[index - 1].pattern != rule.pattern {
                var resource = DescribeAclsResource()
                (resource.resourceType, resource.resourceName, resource.patternType) = rule.pattern.fields
                resources.append(resource)
            }
            var entry = AclDescription()
            (entry.principal, entry.host, entry.operation, entry.permissionType) = rule.entryFields
            entry.origins = image?.mirrors.origins(of: .acl(rule)) ?? ""
            entry.owners = image?.owners(of: .acl(rule)) ?? []
            resources[resources.count - 1].acls.append(entry)
        }
    }

    /// Without those of a later version of Kafka, whose codes are unknown here.
    public var rules: [AclBinding] { rulesWithOrigins.map(\.rule) }

    /// The same with the clusters that each has come through; empty unless it is mirrored, and they were requested.
    public var rulesWithOrigins: [(rule: AclBinding, origins: String)] { entries.map { ($0.rule, $0.entry.origins) } }

    /// The files of declarations that have set rules, if the origins were requested.
    package var owners: [MirroredRule: [String]] {
        var owners: [MirroredRule: [String]] = [:]
        for (rule, entry) in entries where !entry.owners.isEmpty { owners[.acl(rule)] = entry.owners }
        return owners
    }

    private var entries: [(rule: AclBinding, entry: AclDescription)] {
        resources.flatMap { resource in
            resource.acls.compactMap { entry -> (rule: AclBinding, entry: AclDescription)? in
                let row = CreateAclsRequest.AclCreation(
                    resourceType: resource.resourceType, resourceName: resource.resourceName,
                    resourcePatternType: resource.patternType, principal: entry.principal, host: entry.host,
                    operation: entry.operation, permissionType: entry.permissionType)
                return (try? AclBinding(row)).map { ($0, entry) }
            }
        }
    }
}

extension ResourcePattern {
    fileprivate var fields: (Int8, String, Int8) { (type.rawValue, name.text, kind.rawValue) }
}

extension AclBinding {
    fileprivate var entryFields: (String, String, Int8, Int8) {
        (principal.description, host.text, operation.rawValue, permission.rawValue)
    }
}
