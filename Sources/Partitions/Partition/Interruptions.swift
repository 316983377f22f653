/// What keeps a partition from its ordinary work for a while.
struct Interruptions {
    var move = MovePhase.none
    /// Whether this leader hears neither from etcd nor from any other in-sync replica. Another broker may lead by now.
    var isIsolated = false
    /// How many truncations of the log have begun.
    var truncations = 0
    /// Questions to the log that wait for the end of its truncation.
    var postponedQuestions: [() -> Void] = []

    /// Whether the log takes no batches, so that its files come to rest.
    var isDraining: Bool { move == .draining }
}

/// How far a partition is on its way to another log directory.
enum MovePhase {
    /// It stays where it is.
    case none
    /// Its segments are copied while it serves as ever; none of them is compacted.
    case copying
    /// It takes no more batches, until all that it has is durable and copied.
    case draining
}
