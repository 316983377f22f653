import MartletAuthorization
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletMirroring

/// Gives the share groups that read a mirror's topics the settings that they have at the source.
///
/// The setting `martlet.share.mirror` marks the settings of a group as a mirror's. Other settings are never replaced.
struct ShareGroupAlignment {
    private static let marker = GroupSetting.shareMirror.name

    private let mirror: String
    private let controller: Controller
    private(set) var records: [MetadataRecord] = []
    /// The groups that have the source's settings after `records`.
    private(set) var alignedGroups: [String] = []
    /// Why the others do not.
    private(set) var problems: [String] = []
    /// A line for each aligned group whose dead-letter topic is missing.
    private(set) var remarks: [String] = []

    /// - Parameter controller: has the topics that this round creates.
    init(of groups: [SourceShareGroup], mirror: String, controller: Controller) {
        self.mirror = mirror
        self.controller = controller
        let unpromoted = controller.image.mirroredTopics(of: mirror).filter { !$0.mirrored.isPromoted }
        let sourceNames = Set(unpromoted.map(\.mirrored.sourceName))
        for group in groups where group.mayRead(anyOf: sourceNames) {
            do throws(ControllerError) {
                records += try changes(of: group)
                alignedGroups.append(group.name)
                checkDeadLetterTopic(of: group)
            } catch {
                problems.append("share group \(group.name) is not mirrored: \(error.message ?? "\(error.code)")")
            }
        }
    }

    /// Makes the settings of a mirror's groups this cluster's own.
    static func release(groupsOf mirror: String, in image: ClusterImage, by update: inout SettingsUpdate) {
        let groups = image.configuredResources.filter { $0.kind == .group }.sorted { $0.name < $1.name }
        for group in groups where owner(of: image.configuration(of: group)) == mirror {
            update.set(marker, of: group, to: nil)
        }
    }

    /// The mirror to which a group's settings belong; empty if they are this cluster's own.
    private static func owner(of settings: [String: String]) -> String {
        GroupSettings(.defaults, own: settings)[.shareMirror]
    }

    private func changes(of group: SourceShareGroup) throws(ControllerError) -> [MetadataRecord] {
        guard controller.image.formatLevel.hasMirroredShareGroups else {
            throw ControllerError(.unsupportedVersion, "this cluster needs martlet.format.version=4 for that")
        }
        let resource = ConfigurationResource(kind: .group, name: Name(group.name))
        let present = controller.image.configuration(of: resource).filter { isShareGroupSetting($0.key) }
        var wanted = group.mirroredSettings
        guard present.isEmpty || Self.owner(of: present) == mirror else {
            let names = differingNames(present, wanted).filter { $0 != Self.marker }
            if names.isEmpty { return [] }
            throw ControllerError(.invalidConfig, "it has other settings here: \(names.joined(separator: ", "))")
        }
        wanted[Self.marker] = mirror
        let configs = differingNames(present, wanted).map { name in
            IncrementalAlterConfigsRequest.AlterableConfig(
                name: name, operation: wanted[name] == nil ? .delete : .set, value: wanted[name])
        }
        guard !configs.isEmpty else { return [] }
        let change = IncrementalAlterConfigsRequest.AlterConfigsResource(
            resourceType: resource.kind.rawValue, resourceName: group.name, configs: configs)
        let request = IncrementalAlterConfigsRequest(resources: [change])
        let result = controller.incrementalAlterConfigs(request, from: author, isMirrored: true, loggers: { _ in })
        if let refusal = result.reply.responses.first(where: { $0.errorCode != .none }) {
            throw ControllerError(refusal.errorCode, refusal.errorMessage)
        }
        return result.records
    }

    private mutating func checkDeadLetterTopic(of group: SourceShareGroup) {
        let topic = GroupSettings(.defaults, own: group.settings)[.errorsDeadletterqueueTopicName]
        guard !topic.isEmpty, controller.image.topics[topic] == nil else { return }
        remarks.append("share group \(group.name) has no dead-letter topic here: mirror or create \(topic)")
    }

    private func differingNames(_ left: [String: String], _ right: [String: String]) -> [String] {
        Set(left.keys).union(right.keys).filter { left[$0] != right[$0] }.sorted()
    }

    /// The source does not tell who has made its settings. Without an author, a user who may only configure a group there
    /// could have records copied to a dead-letter topic here. With this one, the letters wait for a user of this cluster.
    private var author: ActingUser? {
        guard controller.configuration.settings.hasAuthorizer else { return nil }
        let requester = Requester(.mirror(mirror), hosts: [])
        return ActingUser(requester, clientID: "", accounts: controller.image.accounts)
    }
}

extension Principal {
    /// The principal in whose name a mirror makes its changes.
    public static func mirror(_ name: String) -> Principal { Principal(type: "Mirror", name: Name(name)) }
}
