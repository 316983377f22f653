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
