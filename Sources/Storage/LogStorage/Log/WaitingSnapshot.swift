/// The producers at an offset. They are written to a snapshot file once everything below that offset is durable.
struct WaitingSnapshot: Sendable {
    let offset: Int64
    let bytes: [UInt8]
    /// Whether a segment begins at the offset: the snapshot is then kept when earlier segments are deleted, and must be
    /// durable.
    let beginsSegment: Bool
}
