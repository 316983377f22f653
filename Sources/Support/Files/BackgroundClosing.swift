import Glibc

/// Marks the threads that must not wait for a disk when they release a file that needs a sync first.
public enum BackgroundClosing {
    private static let key: pthread_key_t = {
        var key = pthread_key_t()
        let code = pthread_key_create(&key, nil)
        precondition(code == 0, "the process has keys left for thread-local values")
        return key
    }()

    /// From now on, other threads sync and close such files. The caller has to heed `Volume.hasClosingBacklog`.
    public static func enableForThisThread() { pthread_setspecific(key, UnsafeRawPointer(bitPattern: 1)) }

    static var isEnabledForThisThread: Bool { pthread_getspecific(key) != nil }
}

private final class BackgroundJob {
    let run: @Sendable () -> Void

    init(_ run: @escaping @Sendable () -> Void) { self.run = run }
}

/// Runs a job on a thread of its own, or on this one if the kernel has no other.
func runInBackground(_ body: @escaping @Sendable () -> Void) {
    let job = Unmanaged.passRetained(BackgroundJob(body))
    var thread = pthread_t()
    let code = pthread_create(
        &thread, nil,
        { argument in
            if let argument { Unmanaged<BackgroundJob>.fromOpaque(argument).takeRetainedValue().run() }
            return nil
        }, job.toOpaque())
    if code == 0 { pthread_detach(thread) } else { job.takeRetainedValue().run() }
}
