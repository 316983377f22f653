import MartletBytes
import MartletConfiguration
import MartletKafkaProtocol
import MartletMetadata

/// The users for whom the broker writes a group's dead letters.
///
/// Some settings decide which records are copied, and where to. The *author* of such a setting is the user who has last
/// set or removed it. One author for the whole group would not do:
///
/// 1. A user who may no longer read the topic sets a delay by which every record dies. The letters wait.
/// 2. An administrator changes the delivery limit.
/// 3. The records are copied for that user, with the administrator's permissions.
public struct SettingAuthors: Sendable {
    /// A user, and the names of the settings of which the user is the author.
    public struct Author: Sendable {
        public let user: ActingUser
        public fileprivate(set) var settings: [String]
    }

    /// The user who changes settings.
    struct Sender {
        let author: SettingAuthor
        /// In bytes. It is measured once for all groups of a request.
        let size: Int
    }

    /// The limit for one stored author. A token may name any number of groups.
    private static let maximumAuthorBytes = TopicSettings.maximumLength

    private static let topicSetting = GroupSetting.errorsDeadletterqueueTopicName.name
    private static let settings: [String] = [
        topicSetting, GroupSetting.errorsDeadletterqueueCopyRecordEnable.name, GroupSetting.shareDelayMs.name,
        GroupSetting.shareDelayMaxMs.name, GroupSetting.shareDeliveryCountLimit.name,
        GroupSetting.shareRecordLockDurationMs.name,
    ]

    /// The author of the dead-letter topic's name comes first.
    public private(set) var known: [Author] = []
    /// The names of the settings that were made at format level 0, or before the cluster had security.
    public private(set) var settingsWithoutAuthor: [String] = []

    public init(ofGroup group: Name, in image: ClusterImage) {
        let values = image.configuration(of: ConfigurationResource(kind: .group, name: group))
        let authors = image.authors(ofGroup: group)
        for setting in Self.settings {
            guard let author = authors[setting] else {
                if values[setting] != nil { settingsWithoutAuthor.append(setting) }
                continue
            }
            let user = ActingUser(stored: author)
            if let index = known.firstIndex(where: { $0.user == user }) {
                known[index].settings.append(setting)
            } else {
                known.append(Author(user: user, settings: [setting]))
            }
        }
    }

    /// The changes of authors that follow from a request.
    ///
    /// - Parameters:
    ///   - after: the settings that the request leaves the group with.
    ///   - repeated: the settings that the sender takes over even if their values stay the same.
    static func records(
        changing group: Name, to after: [String: String], repeated: [String], sender: Sender?, in image: ClusterImage
    ) throws(ControllerError) -> [SettingAuthorRecord] {
        let before = image.configuration(of: ConfigurationResource(kind: .group, name: group))
        let previous = image.authors(ofGroup: group)
        // A group that has authors keeps getting them at any level. Otherwise an author who may not read the topic could
        // repeat the setting, and so release the letters.
        guard image.formatLevel.hasSettingAuthors || !previous.isEmpty else { return [] }
        var next = previous
        for setting in settings {
            if after[setting] == nil, after[topicSetting] == nil {
                next[setting] = nil
            } else if after[setting] != before[setting] || repeated.contains(setting) {
                if let sender, sender.size > maximumAuthorBytes {
                    throw ControllerError(
                        .invalidConfig, "The author of \(setting) is longer than \(maximumAuthorBytes) bytes")
                }
                // A removal has an author too. The records that died by the setting may still wait for their letters.
                next[setting] = sender?.author
            }
        }
        let changed = settings.filter { next[$0] != previous[$0] }
        return changed.map { SettingAuthorRecord(group: group, setting: $0, author: next[$0]) }
    }
}

extension Controller {
    /// Returns the user as the sender of a request, unless a setting should be stored without its author.
    func storableSender(_ user: ActingUser?) -> SettingAuthors.Sender? {
        guard let author = user?.stored else { return nil }
        // ANONYMOUS would lose its permissions when the cluster is secured, and all dead letters would stop.
        if author.principal == .anonymous, !configuration.settings.hasAuthorizer { return nil }
        return SettingAuthors.Sender(author: author, size: author.encodedSize)
    }
}
