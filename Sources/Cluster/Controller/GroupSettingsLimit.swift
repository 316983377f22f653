import MartletBytes
import MartletCollections
import MartletKafkaProtocol
import MartletMetadata

/// Bounds the settings of groups over the changes of one decision. A group need not exist to have settings, and every
/// broker keeps them all in memory.
struct GroupSettingsLimit {
    private static let maximumGroups = 100_000
    /// For a group's name and the values of its settings together.
    private static let maximumBytes = 4_096

    private let image: ClusterImage
    private var addedCount = 0
    private lazy var storedCount = image.configuredResources.count { $0.kind == .group }

    init(_ image: ClusterImage) { self.image = image }

    /// Counts a resource's new settings, or throws POLICY_VIOLATION. A change that adds nothing is never refused.
    mutating func accept(_ after: [String: String], of resource: ConfigurationResource) throws(ControllerError) {
        guard resource.kind == .group, !after.isEmpty else { return }
        let before = image.configuration(of: resource)
        let grows = before.isEmpty || Self.byteCount(of: after) > Self.byteCount(of: before)
        if grows, resource.name.text.utf8.count + Self.byteCount(of: after) > Self.maximumBytes {
            throw ControllerError(
                .policyViolation,
                "A group's name and the values of its settings may have \(Self.maximumBytes) bytes together.")
        }
        guard before.isEmpty else { return }
        let room = Self.maximumGroups - addedCount
        // The number of all resources is known without a pass over them.
        guard image.configurations.count < room || storedCount < room else {
            throw ControllerError(
                .policyViolation,
                "At most \(Self.maximumGroups) groups may have settings. Remove those of unused groups.")
        }
        addedCount += 1
    }

    private static func byteCount(of settings: [String: String]) -> Int {
        settings.values.reduce(0) { $0 + $1.utf8.count }
    }
}
