public import MartletMetadata

/// The user against whose share of a `StateBudget` some state counts.
///
/// It is a hash of the principal, so that it travels with a batch to another shard without a reference count.
public struct StateOwner: Hashable, Sendable {
    /// A client without a login. It also stands for an unknown user, as of state that was loaded from a log.
    public static let anonymous = StateOwner(Principal.anonymous)

    let fingerprint: UInt32

    public init(_ principal: Principal) {
        // FNV-1a, which unlike `Hasher` is the same in each run of a simulation.
        var hash: UInt32 = 0x811C_9DC5
        for byte in principal.description.utf8 { hash = (hash ^ UInt32(byte)) &* 0x0100_0193 }
        fingerprint = hash
    }
}
