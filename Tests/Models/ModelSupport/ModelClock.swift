/// Runs actions in the order of their times, in milliseconds. Actions for the same time run in the order in which they were given.
package final class ModelClock {
    package private(set) var now: Int64 = 0
    private var actions: [(time: Int64, action: () -> Void)] = []

    package init() {}

    package func schedule(at time: Int64, _ action: @escaping () -> Void) {
        let time = max(time, now)
        var (low, high) = (0, actions.count)
        // The next action is the last one of the array.
        while low < high {
            let middle = (low + high) / 2
            if actions[middle].time <= time { high = middle } else { low = middle + 1 }
        }
        actions.insert((time, action), at: low)
    }

    package func advance(by wait: Int64) {
        let end = now + wait
        while let next = actions.last, next.time <= end {
            actions.removeLast()
            now = next.time
            next.action()
        }
        now = end
    }
}
