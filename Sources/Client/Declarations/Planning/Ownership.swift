import MartletMetadata

/// Which ACLs and limits of a cluster a file has set in its earlier runs.
struct Ownership {
    /// Stands for the whole file, where no declaration asks for a change.
    static let lineOfFile = 1

    private let owner: String?
    private let formerOwners: Set<String>
    private let owners: [MirroredRule: [String]]?

    init(of declarations: Declarations, in cluster: ClusterState) {
        owner = declarations.owner
        formerOwners = declarations.formerOwners
        owners = cluster.owners
    }

    var ownAcls: Set<AclBinding> {
        var rules: Set<AclBinding> = []
        for case (.acl(let rule), _) in owners ?? [:] where isOwn(.acl(rule)) { rules.insert(rule) }
        return rules
    }

    func isOwn(_ rule: MirroredRule) -> Bool {
        guard let owner else { return false }
        return files(of: rule).contains(owner)
    }

    /// Whether the cluster has yet to learn that a declared rule is this file's, or that the file has another name now.
    func needsClaim(_ rule: MirroredRule) -> Bool {
        guard owner != nil, owners != nil else { return false }
        return !isOwn(rule) || files(of: rule).contains(where: formerOwners.contains)
    }

    /// Says that pruning leaves a rule for the sake of other files; nil if no other file has it.
    func warning(ifShared rule: MirroredRule, called text: String, line: Int) -> Plan.Warning? {
        let others = files(of: rule).filter { $0 != owner && !formerOwners.contains($0) }
        guard !others.isEmpty else { return nil }
        let reason = "this stays, since it is declared by \(others.sorted().joined(separator: ", ")): \(text)"
        return Plan.Warning(line: line, reason: reason)
    }

    private func files(of rule: MirroredRule) -> [String] { owners?[rule] ?? [] }

    /// Names the other paths with this file's name. If it is the same file, pruning misses what it has set from there.
    var warningsAboutPruning: [Plan.Warning] {
        guard let owner, owner.hasPrefix("/"), let fileName = owner.split(separator: "/").last else { return [] }
        let others = Set((owners ?? [:]).values.joined()).filter { $0 != owner && $0.hasSuffix("/\(fileName)") }
        return others.sorted().map { other in
            let reason = "--prune leaves what \(other) has set; if that is this file, add the key name with that path"
            return Plan.Warning(line: Ownership.lineOfFile, reason: reason)
        }
    }
}
