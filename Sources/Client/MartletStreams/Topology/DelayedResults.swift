/// Results that an operator emits when an entry is due, and not for the record that it is processing.
///
/// Within one task, the input's event times decide how late they are. Behind a repartitioning, no grace is long enough:
///
/// 1. Partition 0 has an open window of 9:00, and then gets no records for a day.
/// 2. The final results of partition 1 close the windows of that day behind the repartitioning.
/// 3. Partition 0 gets a record, and emits its result of 9:00, which is late.
///
/// The same holds for timers by the wall clock, which overtake the whole backlog after an outage.
struct DelayedResults {
    /// The operator that emits them. All streams that they reach share it.
    private final class Origin {
        var problem: String?
    }

    private let origin = Origin()
    private let description: String
    /// Whether the topology shows that there are such results. A timer might just remove a state, and emit nothing.
    let areCertain: Bool
    /// Whether they keep their place among the other records, whatever the speed of the tasks.
    private var areOrdered: Bool

    init(_ description: String, areCertain: Bool = true, areOrdered: Bool = true) {
        self.description = description
        self.areCertain = areCertain
        self.areOrdered = areOrdered
    }

    /// Why they must not be emitted; nil if they may be.
    var problem: String? { origin.problem }

    var repartitioned: DelayedResults {
        var results = self
        results.areOrdered = false
        return results
    }

    /// Notes that they reach a store with windows. That sets `problem`, unless they are in order.
    func connect(toWindowsOf store: String) {
        guard !areOrdered else { return }
        origin.problem =
            "\(description) can reach store \(store) out of order by any time, so records would be left out as late: "
            + "compute \(store) from the input records, or aggregate in a Store, which has no windows"
    }
}

extension DelayedResults: Equatable {
    static func == (left: Self, right: Self) -> Bool {
        left.origin === right.origin && left.areOrdered == right.areOrdered
    }
}
