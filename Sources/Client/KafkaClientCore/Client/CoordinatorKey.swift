import MartletBytes

/// The key of a coordinator: a group or a transactional id.
package struct CoordinatorKey: Hashable, CustomStringConvertible {
    /// Numbered as in FindCoordinator.
    enum Kind: Int8 {
        case group = 0
        case transaction = 1
    }

    let kind: Kind
    let name: Name

    package static func group(_ name: String) -> CoordinatorKey { CoordinatorKey(kind: .group, name: Name(name)) }

    package static func transaction(_ id: String) -> CoordinatorKey {
        CoordinatorKey(kind: .transaction, name: Name(id))
    }

    package var description: String { "\(kind == .group ? "group" : "transactional id") \(name.text)" }
}
