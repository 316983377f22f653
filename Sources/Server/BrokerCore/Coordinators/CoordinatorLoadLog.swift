import MartletRuntime

/// Logs in one line the coordinators that all shards have loaded at about the same time. It is used on shard 0.
package final class CoordinatorLoadLog {
    /// For how long further loads are added to the first one.
    private static let window = Interval.seconds(1)

    private let loop: EventLoop
    private let write: (_ partitions: Int, _ keys: Int, _ duration: Interval) -> Void
    private var loads: [CoordinatorLoad] = []
    private var lastEnd = MonotonicTime.distantFuture

    package init(on loop: EventLoop, write: @escaping (_ partitions: Int, _ keys: Int, _ duration: Interval) -> Void) {
        self.loop = loop
        self.write = write
    }

    package func add(_ load: CoordinatorLoad) {
        if loads.isEmpty { loop.schedule(after: CoordinatorLoadLog.window) { [weak self] in self?.flush() } }
        loads.append(load)
        lastEnd = loop.now
    }

    private func flush() {
        guard let began = loads.map(\.began).min() else { return }
        let partitions = loads.map(\.partitions).reduce(0, +)
        let keys = loads.map(\.keys).reduce(0, +)
        write(partitions, keys, lastEnd - began)
        loads.removeAll()
    }
}
