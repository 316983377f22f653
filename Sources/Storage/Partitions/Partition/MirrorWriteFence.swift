/// Refuses local producers until mirroring of a partition has ended. It follows from the metadata.
struct MirrorWriteFence {
    /// The offset from which the partition accepts local writes; `max` while it is mirrored.
    let firstOwnOffset: Int64
    /// The error for producers until then.
    let refusal: ProduceErrorDetails
}
