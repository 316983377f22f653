import MartletAuthorization
import MartletBytes
import MartletConfiguration
import MartletMetadata

extension MetadataRecord {
    static func auditText(creating topic: String) -> String { "create topic \(topic)" }

    /// The `auditText` without what the controller chooses at random, so that it is the same when the decision is made again.
    package func announcement(over base: ClusterImage) -> String? {
        if case .partition(let record) = self, let topic = base.topics[record.topicId],
            record.partition >= topic.partitions.count
        {
            return "add partition \(topic.name)-\(record.partition)"
        }
        if case .account(.token(let token)) = self { return "create or change a delegation token of \(token.owner)" }
        return auditText(over: base)
    }

    /// What the record changes, without secrets; nil if another record of the same change says it.
    ///
    /// - Parameter base: the metadata before the change.
    func auditText(over base: ClusterImage) -> String? {
        switch self {
        case .topic(let record): MetadataRecord.auditText(creating: record.name)
        case .topicRemoval(let record): "delete topic \(base.topics[record.topicId]?.name ?? "\(record.topicId)")"
        case .removal: nil
        case .partition(let record):
            base.topics[record.topicId].map { topic in
                "set partition \(topic.name)-\(record.partition) to replicas \(record.state.replicas), "
                    + "leader \(record.state.leader)"
            }
        case .replicationChoice: nil
        case .acl(let record): "\(record.isRemoval ? "remove" : "add") rule: \(record.rule.text)"
        case .ruleOwner(let record): record.auditText(over: base)
        case .account(let record): record.description
        case .mirror(let record): record.summary(over: base)
        case .configuration(let record): record.auditText
        case .settingAuthor(let record):
            assignment(
                "the author of \(record.setting)", to: record.author?.principal.description, of: "group \(record.group)"
            )
        case .clientQuota(let record):
            assignment(record.key, to: record.value?.description, of: record.entity.auditText)
        case .featureLevel(let record): "set feature \(record.name) to \(record.level)"
        case .formatLevel(let level): "set feature \(FormatLevel.feature.name) to \(level.rawValue)"
        case .brokerUnregistration(let record): "unregister broker \(record.brokerId)"
        case .demotion(let record):
            record.demotion == nil
                ? "end the demotion of broker \(record.brokerId)" : "demote broker \(record.brokerId)"
        case .remote(.state(.disabled)): "disable the backup"
        case .remote(.state(.notStarted)): "enable the backup"
        case .remote(.topicRestore(_, let restore)): "restore topic \(restore.sourceName) from point \(restore.point)"
        // Brokers write these by themselves.
        case .brokerRegistration, .brokerFencing, .leaderEpochRise, .producerIds, .remote: nil
        }
    }
}

extension RuleOwnerRecord {
    /// nil for a new rule, which has a record of its own.
    fileprivate func auditText(over base: ClusterImage) -> String? {
        let change = "the file \(owner) \(isRemoval ? "no longer declares" : "declares")"
        switch rule {
        case .acl(let acl):
            guard base.acls.contains(acl) else { return nil }
            return "\(change) the rule: \(acl.text)"
        case .quota(let entity, let key):
            guard base.quotas(of: entity)[key] != nil else { return nil }
            return "\(change) \(key) of \(entity.auditText)"
        }
    }
}

extension ClientQuotaEntity {
    fileprivate var auditText: String {
        parts.map { "\($0.kind.name) \($0.name ?? "(default)")" }.joined(separator: ", ")
    }
}

extension ConfigurationRecord {
    fileprivate var auditText: String {
        let isSecret = resource.kind == .broker && BrokerKeys.isSensitive(key)
        let name = resource.name.isEmpty ? "(default)" : resource.name
        let shownValue = isSecret && value != nil ? "[hidden]" : value
        return assignment(key, to: shownValue, of: "\(resource.kind) \(name)")
    }
}

private func assignment(_ key: String, to value: String?, of owner: String) -> String {
    guard let value else { return "unset \(key) of \(owner)" }
    return "set \(key) of \(owner) to \(value)"
}
