import Glibc

/// Starts threads that nobody joins.
package enum POSIXThread {
    private final class Body: Sendable {
        let run: @Sendable () -> Void

        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }

    /// - Throws: if the system has no thread left.
    package static func detach(_ run: @escaping @Sendable () -> Void) throws(SystemError) {
        let body = Unmanaged.passRetained(Body(run))
        var id = pthread_t()
        let code = pthread_create(
            &id, nil,
            { argument in
                if let argument { Unmanaged<Body>.fromOpaque(argument).takeRetainedValue().run() }
                return nil
            }, body.toOpaque())
        guard code == 0 else {
            body.release()
            throw SystemError("start a thread", code: code)
        }
        pthread_detach(id)
    }
}

/// Runs each job on a thread of its own.
public struct ThreadPerJob: JobPool {
    public init() {}

    public func trySubmit(_ job: @escaping @Sendable () -> Void) -> Bool { (try? POSIXThread.detach(job)) != nil }
}
