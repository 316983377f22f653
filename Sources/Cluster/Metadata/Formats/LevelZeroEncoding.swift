import MartletBytes
import MartletConfiguration
import MartletTextFormats

/// How format level 0 stores the facts for which it has no records or fields. No other code knows these forms, and none
/// may be added: a new fact gets a new `FormatLevel`.
///
/// | Fact | Its form at level 0 |
/// |---|---|
/// | A broker has a protection, or a bucket. | a supported feature in its registration |
/// | There has never been a user. | a secret that is one byte too long |
/// | the origins of a rule | a rule of the mirror `/ORIGINS`, which is no valid name |
/// | the origins of schemas | a mirrored topic with the id zero |
/// | the author of a group's setting | JSON in the group's setting `martlet.author.of.SETTING` |
///
/// Only some builds after commit 27d7e6c9 stored authors at level 0. Only groups that have authors from them get new ones.
enum LevelZeroEncoding {
    /// A broker of commit 27d7e6c9 tiers no topic unless all brokers have the maximum 2.
    private static let bucketFeature = SupportedFeature(name: "martlet.remote.version", minimum: 0, maximum: 2)
    private static let originsPrefix = "/"
    private static let authorPrefix = "martlet.author.of."

    /// Returns the record that stands for this one at level 0. Most records stand for themselves.
    static func encode(_ record: MetadataRecord) -> MetadataRecord {
        switch record {
        case .brokerRegistration(let registration):
            return .brokerRegistration(movingFieldsToFeatures(registration))
        case .account(.secretWithoutUsers(let secret)):
            return .account(.secret(secret + [0]))
        case .mirror(.ruleOrigins(let rule, let origins)):
            return .mirror(.rule(mirror: originsPrefix + (origins ?? ""), rule, isHeld: origins != nil))
        case .mirror(.schemaOrigins(let mirror, let origins)):
            return .mirror(.topic(.zero, MirroredTopic(mirror: mirror, sourceName: origins, sourceID: .zero)))
        case .settingAuthor(let change):
            let group = ConfigurationResource(kind: .group, name: change.group)
            let key = authorPrefix + change.setting
            return .configuration(ConfigurationRecord(resource: group, key: key, value: change.author?.json))
        default:
            return record
        }
    }

    /// Reverses `encode`. It needs no level, because no other record has one of these forms.
    static func decode(_ record: MetadataRecord) -> MetadataRecord {
        switch record {
        case .brokerRegistration(let registration):
            return .brokerRegistration(movingFeaturesToFields(registration))
        case .account(.secret(let secret)) where secret.count > Accounts.secretBytes:
            return .account(.secretWithoutUsers(Array(secret.prefix(Accounts.secretBytes))))
        case .mirror(.rule(let mirror, let rule, let isHeld)):
            guard let origins = rest(of: mirror, after: originsPrefix) else { return record }
            return .mirror(.ruleOrigins(rule, isHeld ? origins : nil))
        case .mirror(.topic(let id, let topic)) where id.isZero:
            return .mirror(.schemaOrigins(mirror: topic.mirror, topic.sourceName))
        case .configuration(let change) where change.resource.kind == .group:
            guard let setting = rest(of: change.key, after: authorPrefix) else { return record }
            let author = change.value.flatMap { SettingAuthor(json: $0) }
            return .settingAuthor(SettingAuthorRecord(group: change.resource.name, setting: setting, author: author))
        default:
            return record
        }
    }

    private static func movingFieldsToFeatures(_ registration: BrokerRegistrationRecord) -> BrokerRegistrationRecord {
        var moved = registration
        for protection in Protection.allCases where registration.protections.contains(protection) {
            moved.features.append(SupportedFeature(name: protection.rawValue, minimum: 0, maximum: 1))
        }
        if registration.hasBucket { moved.features.append(bucketFeature) }
        moved.protections = []
        moved.hasBucket = false
        return moved
    }

    private static func movingFeaturesToFields(_ registration: BrokerRegistrationRecord) -> BrokerRegistrationRecord {
        var moved = registration
        moved.features = []
        for feature in registration.features {
            if let protection = Protection(rawValue: feature.name) {
                moved.protections.insert(protection)
            } else if feature.name == bucketFeature.name {
                moved.hasBucket = true
            } else {
                moved.features.append(feature)
            }
        }
        return moved
    }

    /// nil if the text does not begin with the bytes of the prefix.
    private static func rest(of text: String, after prefix: String) -> String? {
        guard text.utf8.starts(with: prefix.utf8) else { return nil }
        return String(decoding: text.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
    }
}

extension SettingAuthor {
    fileprivate var json: String {
        let principals = [principal] + groups
        return JSON(members: [
            "principals": .array(principals.map { .string($0.description) }),
            "hosts": .array(hosts.map { .string($0.text) }),
            "clientId": .string(clientID.text),
            "hadCredentials": .bool(hadCredentials),
        ]).description
    }

    fileprivate init?(json text: String) {
        guard let json = try? JSON(Array(text.utf8)), let names = json["principals"]?.elements,
            let hosts = json["hosts"]?.elements?.compactMap(\.stringValue),
            let clientID = json["clientId"]?.stringValue, let hadCredentials = json["hadCredentials"]?.boolValue
        else { return nil }
        let principals = names.compactMap(\.stringValue).compactMap { Principal($0) }
        // No group may be dropped: an ACL may deny something to it.
        guard let user = principals.first, principals.count == names.count else { return nil }
        self.init(
            principal: user, groups: Array(principals.dropFirst()), hosts: hosts.map { Name($0) },
            clientID: Name(clientID), hadCredentials: hadCredentials)
    }
}
