import MartletMetadata

/// What it takes to bring a cluster in line with declarations.
package struct Plan: Equatable, Sendable {
    /// A part of a declared thing that the cluster has, that the file leaves out, and that stays.
    package enum Leftover: Equatable, Sendable {
        case setting(topic: String, name: String, value: String)
        case groupSetting(group: String, name: String, value: String)
        case rule(AclBinding)
        case limit(ClientQuotaEntity, name: String, value: Double)
    }

    /// Why a declaration cannot be fulfilled, whatever the user allows.
    package struct Obstacle: Equatable, Sendable {
        package let line: Int
        package let reason: String
    }

    /// Why a declaration may not have the effect that its author expects.
    package struct Warning: Hashable, Sendable {
        package let line: Int
        package let reason: String
    }

    /// In the order in which they are to be made.
    package internal(set) var changes: [Change] = []
    /// Requests that only tell the cluster whose ACLs and limits are. They set declared ones again, and give up those that the
    /// file has dropped while another file has them. They are no drift.
    package internal(set) var claims: [Change] = []
    package internal(set) var leftovers: [Leftover] = []
    /// If there is one, no change may be made.
    package internal(set) var obstacles: [Obstacle] = []
    package internal(set) var warnings: [Warning] = []

    /// The risks of all changes.
    package var risks: Set<Risk> { Set(changes.flatMap(\.risks)) }
}
