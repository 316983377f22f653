/// A lane's question: up to which offsets do I have to read, to have all records that were written before now?
///
/// Whoever runs the task answers it. It waits until the lane's `upstream` topics are processed up to their present ends, and
/// then looks up the ends of its `awaited` ones.
final class Barrier {
    /// Whether the answer also has to cover what is written within the configured `inputDelay`.
    let isDelayed: Bool
    /// By the index of the source; nil until the answer has come.
    var ends: [Int: Int64]?

    init(isDelayed: Bool) { self.isDelayed = isDelayed }
}
