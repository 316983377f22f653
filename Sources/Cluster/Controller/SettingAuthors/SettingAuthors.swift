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
///
/// The authors are stored beside the group's settings, under keys that no request can read or change.
public struct SettingAuthors: Sendable {
    /// A user, and the names of the settings of which the user is the author.
    public struct Author: Sendable {
        public let user: ActingUser
        public fileprivate(set) var settings: [String]
    }

    /// A broker that knows authors has this in its registration.
    public static let feature = SupportedFeature(name: "martlet.setting.authors", minimum: 0, maximum: 1)

    private static let keyPrefix = "martlet.author.of."
    private static let topicSetting = GroupSetting.errorsDeadletterqueueTopicName.name
    private static let settings: [String] = [
        topicSetting, GroupSetting.errorsDeadletterqueueCopyRecordEnable.name, GroupSetting.shareDelayMs.name,
        GroupSetting.shareDelayMaxMs.name, GroupSetting.shareDeliveryCountLimit.name,
        GroupSetting.shareRecordLockDurationMs.name,
    ]

    /// The author of the dead-letter topic's name comes first.
    public private(set) var known: [Author] = []
    /// The names of the settings that were made before an upgrade, or before the cluster had security.
    public private(set) var settingsWithoutAuthor: [String] = []

    /// - Parameter stored: all that the metadata has as the configuration of the group.
    public init(in stored: [String: String]) {
        for setting in Self.settings {
            guard let text = stored[Self.keyPrefix + setting], let user = ActingUser(stored: text) else {
                if stored[setting] != nil { settingsWithoutAuthor.append(setting) }
                continue
            }
            if let index = known.firstIndex(where: { $0.user == user }) {
                known[index].settings.append(setting)
            } else {
                known.append(Author(user: user, settings: [setting]))
            }
        }
    }

    static func isKey(_ name: String) -> Bool { name.hasPrefix(keyPrefix) }

    /// Adds the authors to the configuration that a request leaves a group with.
    ///
    /// - Parameter author: the sender's `ActingUser.stored`, which is encoded once for all groups of the request.
    /// - Parameter repeated: the settings that the user takes over even if their values stay the same.
    static func record(
        _ author: String?, in after: inout [String: String], before: [String: String], repeated: [String]
    ) {
        for setting in settings {
            let key = keyPrefix + setting
            if after[setting] == nil, after[topicSetting] == nil {
                after[key] = nil
            } else if after[setting] != before[setting] || repeated.contains(setting) {
                // A removal has an author too. The records that died by the setting may still wait for their letters.
                after[key] = author
            } else {
                after[key] = before[key]
            }
        }
    }

    static func refuseKeys(in changes: [SettingChange]) throws(ControllerError) {
        for change in changes where isKey(change.name) {
            throw ControllerError(.invalidConfig, "Only the cluster can change \(change.name).")
        }
    }
}

extension Controller {
    /// Returns the user, unless a setting should be stored without its author.
    func storableAuthor(_ user: ActingUser?) -> ActingUser? {
        // ANONYMOUS would lose its permissions when the cluster is secured, and all dead letters would stop.
        if user?.principal == .anonymous, !configuration.settings.hasAuthorizer { return nil }
        // A broker of an earlier version would refuse every change of a group that has authors.
        let feature = SettingAuthors.feature
        guard problemOfOtherBrokers(withLevel: feature.maximum, of: feature.name) == nil else { return nil }
        return user
    }
}
