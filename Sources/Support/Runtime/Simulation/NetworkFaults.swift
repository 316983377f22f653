/// What goes wrong between the machines of a simulation.
public struct NetworkFaults {
    private struct Link: Hashable {
        let source: String
        let target: String
    }

    private var cut: Set<Link> = []
    private var refusing: Set<Link> = []
    private var isolated: Set<String> = []
    private var slow: [Link: Interval] = [:]

    /// The packets from one machine to the other are lost. Those of the other direction are not.
    public mutating func cut(from source: SocketAddress, to target: SocketAddress) {
        cut.insert(Link(source: source.hostText, target: target.hostText))
    }

    /// The target's firewall rejects connections from the source, although its process is listening.
    public mutating func refuse(from source: SocketAddress, to target: SocketAddress) {
        refusing.insert(Link(source: source.hostText, target: target.hostText))
    }

    /// All packets from and to the machine are lost: it has no power, or no network.
    public mutating func isolate(_ machine: SocketAddress) { isolated.insert(machine.hostText) }

    public mutating func join(_ machine: SocketAddress) { isolated.remove(machine.hostText) }

    /// What one machine sends from now on reaches the other one so much later.
    public mutating func slowDown(from source: SocketAddress, to target: SocketAddress, by delay: Interval) {
        slow[Link(source: source.hostText, target: target.hostText)] = delay
    }

    /// Restores all links between machines that are not isolated.
    public mutating func restoreLinks() {
        cut = []
        refusing = []
        slow = [:]
    }

    func loses(from source: SocketAddress, to target: SocketAddress) -> Bool {
        if cut.isEmpty, isolated.isEmpty { return false }
        return cut.contains(Link(source: source.hostText, target: target.hostText))
            || isolated.contains(source.hostText) || isolated.contains(target.hostText)
    }

    func refuses(from source: SocketAddress, to target: SocketAddress) -> Bool {
        !refusing.isEmpty && refusing.contains(Link(source: source.hostText, target: target.hostText))
    }

    func delay(from source: SocketAddress, to target: SocketAddress) -> Interval {
        slow.isEmpty ? .zero : slow[Link(source: source.hostText, target: target.hostText)] ?? .zero
    }
}
