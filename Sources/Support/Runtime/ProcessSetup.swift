import CMartletLinux
import Glibc

/// What a process sets up before it starts its event loops.
public enum ProcessSetup {
    /// A write to a connection that the peer has closed is an error, not the end of the process.
    public static func ignoreBrokenPipes() { signal(SIGPIPE, SIG_IGN) }

    /// Lets other threads go before the calling one. On Linux `nice` affects only that thread.
    public static func lowerThreadPriority() { _ = nice(10) }

    /// Raises the number of descriptors that the process may open to what it is allowed; that number.
    @discardableResult
    public static func raiseDescriptorLimit() -> Int {
        if Simulation.onThisThread != nil { return Simulation.descriptorLimit }
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 1_024 }
        if limit.rlim_cur < limit.rlim_max {
            limit.rlim_cur = limit.rlim_max
            setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        }
        return Int(clamping: limit.rlim_cur)
    }

    /// Processors that this process may use.
    public static var processorCount: Int {
        if Simulation.onThisThread != nil { return Simulation.processorCount }
        return max(Int(sysconf(Int32(_SC_NPROCESSORS_ONLN))), 1)
    }

    /// The name of this machine; `localhost` where it has none.
    public static var hostName: String {
        var name = [CChar](repeating: 0, count: 256)
        guard gethostname(&name, name.count - 1) == 0 else { return "localhost" }
        return String(decoding: name.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    }

    /// Makes the allocator keep freed memory.
    public static func tuneAllocator() { martlet_tune_allocator() }

    /// Blocks signals on this thread and those that it starts, so that they wait for `EventLoop.onSignal`. Before any other
    /// thread is started.
    public static func block(_ signals: [Int32]) {
        var set = signalSet(signals)
        pthread_sigmask(SIG_BLOCK, &set, nil)
    }

    static func signalSet(_ signals: [Int32]) -> sigset_t {
        var set = sigset_t()
        sigemptyset(&set)
        for signal in signals { sigaddset(&set, signal) }
        return set
    }
}
