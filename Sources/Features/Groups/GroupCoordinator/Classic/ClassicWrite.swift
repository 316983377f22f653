public import MartletBytes

/// A write of a classic group whose outcome the group waits for.
public enum ClassicWrite {
    /// The assignments of a generation, by member id.
    case assignments([Name: [UInt8]], generation: Int32)
}
