import MartletBytes
import MartletCollections
import MartletKafkaProtocol
import MartletMetadata

/// Bounds the settings of groups over the changes of one decision. A group need not exist to have settings, and every
/// broker keeps them all in memory.
///
/// The settings of a group count against their *owner*, who is the user with a login that has made the first of them. A user
/// may take three quarters of the room that all others leave.
struct GroupSettingsLimit {
    private static let maximumGroups = 100_000
    /// For a group's name and the values of its settings together.
    private static let maximumBytes = 4_096
    /// The owner is stored as the author of this name, which no setting has.
    private static let ownerKey = "the first setting"

    private let image: ClusterImage
    /// nil without a login.
    private let sender: Principal?
    private var addedCount = 0
    private lazy var storedGroups = Array(image.configuredResources.filter { $0.kind == .group })
    private lazy var ownedCount = countOwned(among: storedGroups)

    init(_ image: ClusterImage, sender: Principal?) {
        self.image = image
        self.sender = sender == Principal.anonymous ? nil : sender
    }

    /// Counts a group's new settings, or throws POLICY_VIOLATION. A change that adds nothing is never refused.
    mutating func accept(_ after: [String: String], of resource: ConfigurationResource) throws(ControllerError) {
        guard !after.isEmpty else { return }
        let before = image.configuration(of: resource)
        let grows = before.isEmpty || Self.byteCount(of: after) > Self.byteCount(of: before)
        if grows, resource.name.text.utf8.count + Self.byteCount(of: after) > Self.maximumBytes {
            throw ControllerError(
                .policyViolation,
                "A group's name and the values of its settings may have \(Self.maximumBytes) bytes together.")
        }
        guard before.isEmpty else { return }
        guard hasRoomForGroup() else {
            throw ControllerError(
                .policyViolation,
                """
                At most \(Self.maximumGroups) groups may have settings, and a user may take three quarters of the room \
                that the others leave. Remove the settings of unused groups.
                """)
        }
        addedCount += 1
    }

    /// Returns the record by which a group's first settings get their owner, or its last ones lose it.
    func changeOfOwner(of resource: ConfigurationResource, after: [String: String]) -> SettingAuthorRecord? {
        guard resource.kind == .group, image.formatLevel.hasSettingAuthors else { return nil }
        guard after.isEmpty || image.configuration(of: resource).isEmpty else { return nil }
        let newOwner = after.isEmpty ? nil : sender
        guard newOwner != owner(of: resource) else { return nil }
        let author = newOwner.map {
            SettingAuthor(principal: $0, groups: [], hosts: [], clientID: "", hadCredentials: false)
        }
        return SettingAuthorRecord(group: resource.name, setting: Self.ownerKey, author: author)
    }

    private mutating func hasRoomForGroup() -> Bool {
        // The number of all resources is known without a pass over them.
        if image.configurations.count + addedCount < share(of: Self.maximumGroups) { return true }
        let owned = ownedCount
        let heldByOthers = storedGroups.count - owned
        return owned + addedCount < share(of: Self.maximumGroups - heldByOthers)
    }

    private func share(of room: Int) -> Int { sender == nil ? room : room - room / 4 }

    private func countOwned(among groups: [ConfigurationResource]) -> Int {
        groups.count { owner(of: $0) == sender }
    }

    private func owner(of group: ConfigurationResource) -> Principal? {
        image.authors(ofGroup: group.name)[Self.ownerKey]?.principal
    }

    private static func byteCount(of settings: [String: String]) -> Int {
        settings.values.reduce(0) { $0 + $1.utf8.count }
    }
}
