import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions

/// Keeps a mirror from disturbing this cluster's own queues. The controller cannot, since it does not know their positions.
extension ShareGroupService {
    /// Refuses new partitions under an ordered group. The groups that the mirror copies do not count, because its source has checked those.
    package func checkNewPartitions(
        of topics: [String], forMirror mirror: String, completion: @escaping ([String: ControllerError]) -> Void
    ) {
        guard !topics.isEmpty else { return completion([:]) }
        let localGroups = environment.settings.orderedGroups.filter { environment.settings.mirror(of: $0) != mirror }
        let check = OrderedTopicCheck(environment: environment, groups: localGroups, isVisible: { _ in false })
        check.run(on: topics, completion: completion)
    }

    /// Finds the ids of the topics in which groups have positions here. It leaves out the groups whose settings are not the mirror's.
    ///
    /// - Parameter completion: gets nil if a coordinator does not respond.
    package func findTopics(
        ofGroups names: [String], forMirror mirror: String, completion: @escaping ([String: [UUID]]?) -> Void
    ) {
        let groups = names.map { Name($0) }.filter { environment.settings.mirror(of: $0) == mirror }
        environment.listTopics(of: groups) { results in
            guard results.allSatisfy({ $0.result.errorCode == .none }) else { return completion(nil) }
            var topics: [String: [UUID]] = [:]
            for (group, result) in results { topics[group.text] = result.topicIds }
            completion(topics)
        }
    }

    /// Finds those of the names whose share groups have no settings, and read a topic that is not the mirror's. The metadata
    /// alone would show such a name as unused.
    ///
    /// - Parameter completion: gets nil if a coordinator does not respond.
    package func findLocalGroups(
        among names: [String], forMirror mirror: String, completion: @escaping ([String]?) -> Void
    ) {
        let groups = names.map { Name($0) }
        let unconfigured = groups.filter {
            !environment.settings.ownSettings(of: $0).keys.contains(where: isShareGroupSetting)
        }
        environment.listTopics(of: unconfigured) { [self] results in
            guard results.allSatisfy({ $0.result.errorCode == .none }) else { return completion(nil) }
            let image = environment.view.image
            let local = results.filter { _, result in
                result.topicIds.contains { image.topics[$0] != nil && image.mirrors.topics[$0]?.mirror != mirror }
            }
            completion(local.map(\.group.text))
        }
    }
}
