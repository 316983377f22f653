import MartletRuntime

/// A parsed produce request that stays valid while the request is postponed.
///
/// A connection may move a frame that it holds, so this has ranges of the request's body in place of pointers.
struct ProduceLayout {
    struct Batch {
        let partition: Int32
        let bytes: Range<Int>
    }

    let acks: Int16
    let timeout: Interval
    let transactionalID: Range<Int>?
    /// The topics as they were when the request was parsed.
    let topics: [ProducedTopic]
    /// The batches of all topics, by slot.
    let batches: [Batch]
}

extension Request {
    /// Returns where a field lies in the body.
    func range(of field: UnsafeRawBufferPointer) -> Range<Int> {
        guard let fieldStart = field.baseAddress, let bodyStart = body.baseAddress, !field.isEmpty else { return 0..<0 }
        let offset = fieldStart - UnsafeRawPointer(bodyStart)
        return offset..<offset + field.count
    }

    /// Returns the field that `range(of:)` has located in an earlier delivery of this request.
    func field(at range: Range<Int>) -> UnsafeMutableRawBufferPointer {
        precondition(range.upperBound <= body.count, "a postponed request is delivered again before any other")
        return UnsafeMutableRawBufferPointer(rebasing: body[range])
    }
}
