import MartletCollections

/// Runs asynchronous jobs in their order, a limited number at a time.
final class WorkQueue {
    /// A job calls `done` once, at once or later.
    typealias Job = (_ done: @escaping () -> Void) -> Void

    private let limit: Int
    private var waiting = Deque<Job>()
    private var running = 0
    /// Jobs that end at once must not begin their successors recursively, or thousands would exhaust the stack.
    private var isStartingJobs = false
    private var idleAction: (() -> Void)?

    init(limit: Int) { self.limit = limit }

    func add(_ job: @escaping Job) {
        waiting.append(job)
        startJobs()
    }

    /// Runs `action` once, as soon as no job is waiting or running.
    func whenIdle(_ action: @escaping () -> Void) {
        idleAction = action
        startJobs()
    }

    private func startJobs() {
        guard !isStartingJobs else { return }
        isStartingJobs = true
        while running < limit, let job = waiting.popFirst() {
            running += 1
            job { [self] in
                running -= 1
                startJobs()
            }
        }
        isStartingJobs = false
        if running == 0 { idleAction.take()?() }
    }
}

extension Sequence {
    /// Runs `work` for each element, for `limit` at a time. After a failure no further work begins.
    ///
    /// - Parameter completion: gets the first failure, when all work that has begun has ended.
    func forEach(
        limit: Int, _ work: @escaping (Element, _ done: @escaping RemoteCompletion<Void>) -> Void,
        completion: @escaping RemoteCompletion<Void>
    ) {
        let queue = WorkQueue(limit: limit)
        var outcome: Result<Void, RemoteError> = .success(())
        for element in self {
            queue.add { done in
                guard case .success = outcome else { return done() }
                work(element) { result in
                    if case .success = outcome { outcome = result }
                    done()
                }
            }
        }
        queue.whenIdle { completion(outcome) }
    }

    /// As `forEach`, with the results in the order of the elements.
    func map<Value>(
        limit: Int, _ work: @escaping (Element, _ done: @escaping RemoteCompletion<Value>) -> Void,
        completion: @escaping RemoteCompletion<[Value]>
    ) {
        let numbered = Array(enumerated())
        var values = [Value?](repeating: nil, count: numbered.count)
        let store = { (item: (offset: Int, element: Element), done: @escaping RemoteCompletion<Void>) in
            work(item.element) { result in done(result.map { values[item.offset] = $0 }) }
        }
        numbered.forEach(limit: limit, store) { result in completion(result.map { values.compactMap { $0 } }) }
    }
}
