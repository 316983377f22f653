/// The last comparison of a group's topics with the metadata.
struct MetadataRefresh {
    /// The offset of the metadata.
    var version: Int64
    var hash: Int64
}
