import Runtime

/// A completion that runs once: with the first outcome, or at its deadline.
package final class Awaited<Outcome> {
    package let deadline: MonotonicTime
    private let loop: EventLoop
    private var then: ((Outcome) -> Void)?
    private var timer: DeadlineToken?

    package init(
        on loop: EventLoop, within time: Interval, else late: @escaping () -> Outcome, then: @escaping (Outcome) -> Void
    ) {
        deadline = loop.now + time
        self.loop = loop
        self.then = then
        timer = loop.schedule(at: deadline) { [self] in
            timer = nil
            finish(late())
        }
    }

    package var isFinished: Bool { then == nil }

    package func finish(_ outcome: Outcome) {
        if let timer = timer.take() { loop.cancel(timer) }
        then.take()?(outcome)
    }
}
