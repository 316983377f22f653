/// How often each thing has happened in a `QueueModelRun`. A check proves nothing if its case never occurs.
package struct QueueCounts: CustomStringConvertible {
    package enum Event: CaseIterable {
        case delivery, orderedDelivery, delayedDelivery, deadLetter
        case settingsChanged, partitionAdded, partitionRefused, trimmed, promoted
        case reset, positionsDeleted, resetRefusedForMembers, resetRefusedForHTTPWorkers
        case redrivenAsCopy, redrivenInPlace, skipped, redelivered
        case crashed, restarted, leaderMoved
        /// A partition's report was compared. In the exact cases the model allowed only one value, which was not zero.
        case reportCompared, exactLag, exactOldestJob, exactDeletedCount
    }

    private var counts: [Event: Int] = [:]

    /// The events that have never happened.
    package var missing: Set<Event> { Set(Event.allCases.filter { counts[$0, default: 0] == 0 }) }

    package var description: String { Event.allCases.map { "\($0) \(counts[$0, default: 0])" }.joined(separator: ", ") }

    mutating func add(_ event: Event, count: Int = 1) { counts[event, default: 0] += count }
}
