import Glibc

extension FileSystem {
    public var concurrency: Int { 1 }

    /// Transforms each item, on several threads if there are many, and blocks until all are done.
    ///
    /// It is for work on thousands of small files that are not in the page cache. One thread would wait for the disk once for each.
    ///
    /// - Returns: the outputs in the order of the items.
    /// - Throws: the error of the first item that fails. Later items may have been transformed all the same.
    package func mapConcurrently<Item: Sendable, Output: Sendable>(
        _ items: [Item], _ transform: @escaping @Sendable (Item) throws(FileError) -> Output
    ) throws(FileError) -> [Output] {
        let fewestItemsOfThread = 128
        let threadCount = min(concurrency, items.count / fewestItemsOfThread)
        guard threadCount > 1 else { return try items.map(transform) }
        let parts = (0..<threadCount).map { index in
            let range = (items.count * index / threadCount)..<(items.count * (index + 1) / threadCount)
            return Part(items[range], transform)
        }
        let threads = parts.map { JoinableThread(running: $0.run) }
        for thread in threads { thread.join() }
        var outputs: [Output] = []
        for part in parts { outputs += try part.result.get() }
        return outputs
    }
}

/// The items of one thread. Its result is read only after that thread has ended.
private final class Part<Item, Output> {
    private let items: ArraySlice<Item>
    private let transform: (Item) throws(FileError) -> Output
    private(set) var result: Result<[Output], FileError> = .success([])

    init(_ items: ArraySlice<Item>, _ transform: @escaping (Item) throws(FileError) -> Output) {
        self.items = items
        self.transform = transform
    }

    func run() { result = Result { () throws(FileError) in try items.map(transform) } }
}

/// A thread that runs one closure. It must be kept until `join` has returned.
private final class JoinableThread {
    private let body: () -> Void
    private var id: pthread_t?

    /// Runs `body` on the calling thread if the kernel has no other one left.
    init(running body: @escaping () -> Void) {
        self.body = body
        var started = pthread_t()
        let code = pthread_create(
            &started, nil,
            { argument in
                if let argument { Unmanaged<JoinableThread>.fromOpaque(argument).takeUnretainedValue().body() }
                return nil
            }, Unmanaged.passUnretained(self).toOpaque())
        if code == 0 { id = started } else { body() }
    }

    func join() { if let id { pthread_join(id, nil) } }
}
