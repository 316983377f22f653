import MartletBytes
public import MartletMetadata

/// The user against whose share of a `StateBudget` some state counts.
///
/// It is a hash of the principal, so that it travels with a batch to another shard without a reference count.
public struct StateOwner: Hashable, Sendable {
    /// A client without a login. It also stands for an unknown user, as of a record that names none.
    public static var anonymous: StateOwner { StateOwner(fingerprint: 0) }

    /// The hash. Records store it, so its computation must not change.
    public let fingerprint: Int32

    public init(fingerprint: Int32) { self.fingerprint = fingerprint }

    public init(_ principal: Principal) {
        var hash = StableHash()
        hash.combine(principal.description)
        let folded = Int32(truncatingIfNeeded: hash.value ^ (hash.value >> 32))
        self = principal == .anonymous ? .anonymous : StateOwner(fingerprint: folded)
    }
}
