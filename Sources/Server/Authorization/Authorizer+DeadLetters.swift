import MartletBytes
import MartletKafkaMessages
import MartletMetadata

/// A group's built-in dead-letter topic, and the group with the progress of its redrives, have no rules of their own.
///
/// Rules for them would have to be added for each share group, and a rule for all topics or groups would open those of every team.
extension Authorizer {
    /// Returns the built-in dead-letter topic that a resource is, or whose progress it has; nil for any other resource.
    static func letterTopic(of resource: Resource) -> String? {
        let name = resource.name.text
        switch resource.type {
        case .topic: return BuiltInLetterTopic.matches(name) ? name : nil
        case .group: return builtInLetterTopic(trackedBy: name)
        default: return nil
        }
    }

    /// The share group's rules decide who may see the letters and give them up. Reading them also needs READ on each topic from
    /// which they came, since their reasons can quote the jobs. Anything else is for the cluster's operators.
    func decideAccess(toLettersIn topic: String, for operation: AclOperation, by requester: Requester) -> Ruling {
        let isOfGroup = [.read, .describe, .describeConfigs, .delete].contains(operation)
        guard isOfGroup, let group = BuiltInLetterTopic.group(of: topic) else {
            return apply(requester, operation, .cluster)
        }
        let ruling = apply(requester, operation, .group(group))
        // Whoever moves partitions or removes a broker has to see all topics.
        if ruling == .nothingAllows, operation == .describe || operation == .describeConfigs {
            return apply(requester, operation, .cluster)
        }
        guard ruling.isAllowed, operation == .read else { return ruling }
        let ofSources = letterSources(topic).lazy.map { apply(requester, .read, .topic($0)) }
        return ofSources.first { !$0.isAllowed } ?? ruling
    }
}
