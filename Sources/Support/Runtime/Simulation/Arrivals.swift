/// A simulated socket, as its poll sees it.
class PolledSocket {
    weak var poll: SimulatedPoll?
    private(set) var isOpen = true
    /// False from when its poll has found no events until the next `change`.
    var mayHaveEvents = true

    /// Notes that its events may have changed.
    final func change() {
        mayHaveEvents = true
        poll?.hasChanged = true
    }

    func didClose() { isOpen = false }
}

/// When something arrives at the sockets of a simulated network: a heap, the next moment first.
struct Arrivals {
    private var moments: [(due: MonotonicTime, socket: PolledSocket)] = []

    var next: MonotonicTime { moments.first?.due ?? .distantFuture }

    mutating func add(_ due: MonotonicTime, _ socket: PolledSocket) {
        moments.append((due, socket))
        var index = moments.count - 1
        while index > 0, moments[index].due < moments[(index - 1) / 2].due {
            moments.swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    /// Notifies the sockets at which something has arrived.
    mutating func pass(to now: MonotonicTime) {
        while let first = moments.first, first.due <= now {
            first.socket.change()
            removeFirst()
        }
    }

    private mutating func removeFirst() {
        moments.swapAt(0, moments.count - 1)
        moments.removeLast()
        var index = 0
        while true {
            var least = index
            for child in 2 * index + 1...2 * index + 2
            where child < moments.count && moments[child].due < moments[least].due {
                least = child
            }
            if least == index { return }
            moments.swapAt(index, least)
            index = least
        }
    }
}
