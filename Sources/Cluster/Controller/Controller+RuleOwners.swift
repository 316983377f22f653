import MartletKafkaProtocol
import MartletMetadata

extension Controller {
    /// Adds the file of declarations that sets a rule to its owners. A rule that is set in any other way belongs to no file from then on.
    ///
    /// - Parameters:
    ///   - owner: empty if the request names none.
    ///   - former: the earlier names of that file.
    func assign(_ rule: MirroredRule, toOwner owner: String, replacing former: Set<String>) -> [MetadataRecord] {
        guard image.formatLevel.hasRuleOwners else { return [] }
        let present = image.owners(of: rule)
        guard !owner.isEmpty else { return release(rule, from: Set(present)) }
        let released = release(rule, from: former.subtracting([owner]))
        if present.contains(owner) { return released }
        return released + [.ruleOwner(RuleOwnerRecord(rule: rule, owner: owner))]
    }

    /// Whether a rule stays although these files give it up, because another file has it too. A removal that names no file always removes.
    func outlasts(_ rule: MirroredRule, owners former: Set<String>) -> Bool {
        !former.isEmpty && !former.isSuperset(of: image.owners(of: rule))
    }

    func release(_ rule: MirroredRule, from former: Set<String>) -> [MetadataRecord] {
        image.owners(of: rule).filter(former.contains).map { owner in
            .ruleOwner(RuleOwnerRecord(rule: rule, owner: owner, isRemoval: true))
        }
    }
}

extension ControllerError {
    /// nil if a request may name this owner.
    init?(invalidOwner owner: String) {
        guard owner.utf8.count > RuleOwnerRecord.maximumOwnerBytes else { return nil }
        self.init(.invalidRequest, "The name of a file can have at most \(RuleOwnerRecord.maximumOwnerBytes) bytes.")
    }
}
