import MartletRuntime

/// A completion that runs once: with the first outcome, or at its deadline.
package final class Awaited<Outcome> {
    package let deadline: MonotonicTime
    private let loop: EventLoop
    private var completion: ((Outcome) -> Void)?
    private var timer: DeadlineToken?

    package init(
        on loop: EventLoop, within time: Interval, else late: @escaping () -> Outcome,
        completion: @escaping (Outcome) -> Void
    ) {
        deadline = loop.now + time
        self.loop = loop
        self.completion = completion
        timer = loop.schedule(at: deadline) { [self] in
            timer = nil
            finish(late())
        }
    }

    package var isFinished: Bool { completion == nil }

    package func finish(_ outcome: Outcome) {
        if let timer { loop.cancel(timer) }
        timer = nil
        guard let completion = completion.take() else { return }
        completion(outcome)
    }
}
