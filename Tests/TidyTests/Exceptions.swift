/// The places that may do what is banned elsewhere, each with its reason.
enum Exceptions {
    typealias Place = (path: String, reason: String)

    static let unchecked: [Place] = [
        (
            "Sources/Support/Bytes/Buffer.swift",
            "memory that is written by one owner, then frozen; the proof stands there"
        ),
        (
            "Sources/Features/Registry/ProtobufSchemas/Library.swift",
            "types of a C++ library that are built once and allow for threads"
        ),
        (
            "Sources/Support/Runtime/Threads/EventLoopGroup.swift",
            "an event loop on its way from one thread to another; the proof stands there"
        ),
        (
            "Sources/Support/Runtime/ConnectionHandoff.swift",
            "a connection on its way from one event loop to another; the proof stands there"
        ),
        ("Sources/Support/Files/UncachedFile.swift", "one job of a pool makes it, reads it and drops it"),
        ("Sources/Support/TLS/OpenSSLObject.swift", "objects of a C library that are built once and allow for threads"),
        ("Sources/Wire/Kerberos/LibraryObject.swift", "objects of a C library that never change and allow for threads"),
        ("Sources/Wire/Kerberos/KerberosContext.swift", "the steps of one login use it one after the other"),
        (
            "Sources/Support/RegularExpressions/",
            "an expression of a C++ library that never changes and allows for threads"
        ),
    ]

    static let locks: [Place] = [
        ("Sources/Client/MartletClient/Loop/", "where the tasks of an application meet the client's event loop"),
        ("Sources/Support/Networking/HostResolver.swift", "where lookups meet the event loops, once for a connection"),
        ("Sources/Support/POSIXEventLoop/LoopInbox.swift", "where other threads meet the client's event loop"),
        (
            "Sources/Wire/Kerberos/TicketStore.swift",
            "where the threads that ask a KDC meet the event loops, once for a login"
        ),
        ("Sources/Testing/", "any task of a test may start and stop a broker"),
        ("Sources/Support/Runtime/", "mailboxes and the blocking pool: where threads meet"),
        ("Sources/Support/HTTPServer/", "where the library's thread meets those that respond"),
        ("Sources/Support/Files/ClosingSyncs.swift", "where closed files meet their syncs, only before Linux 5.8"),
        ("Sources/Support/Files/RealFile.swift", "one bit that says whether the file needs such a sync"),
        ("Sources/Support/Files/ModificationClock.swift", "one number that every thread reads when it changes a file"),
        ("Sources/Storage/Partitions/Environment/DiskProgress.swift", "a disk is judged while its shards are blocked"),
        ("Sources/Server/BrokerCore/Context/BrokerStatus.swift", "health is told while every other thread is busy"),
        (
            "Sources/Server/BrokerCore/Health/LocalHealth.swift",
            "one bit by which the shards say that they have written"
        ),
        ("Sources/Server/BrokerCore/Observability/FileLogSink.swift", "every thread logs"),
        ("Sources/Server/Broker/StartInterruption.swift", "a signal ends a start, on a thread of its own"),
        (
            "Sources/Server/BrokerCore/Context/ClusterIdentity.swift",
            "an id that the control plane finds out at the start"
        ),
        (
            "Sources/Server/BrokerCore/Context/PublishedValue.swift",
            "an HTTP thread reads what shard 0 has set"
        ),
        (
            "Sources/Features/Registry/SchemaRegistry/Store/SchemaParser.swift",
            "parsed schemas that the registry's pools share; no shard does"
        ),
        (
            "Sources/Server/BrokerCore/Context/Renewable.swift",
            "any thread takes the newest certificate, once for a connection"
        ),
        ("Sources/Server/Quotas/State/StateBudget.swift", "counts of the state that clients cause on all shards"),
        ("Sources/Support/MartletLogging/", "levels that can be changed while the program runs"),
        ("Sources/Support/BugInjection/", "which bug is on, only in a build with PLANTED_BUGS"),
        ("Sources/Support/Bytes/Buffer.swift", "one bit by which memory for another thread is handed over once"),
        (
            "Sources/Storage/Partitions/Environment/",
            "words that the shards share: turns at compacting, a limit of bytes, counts"
        ),
        (
            "Sources/Storage/Partitions/Compaction/RunningCompaction.swift",
            "how a compaction on its own thread is told to end"
        ),
    ]

    /// The modules that may import a library of the system. All others reach the system through these.
    static let systemImports: [String: Set<String>] = [
        "Glibc": [
            "Bytes", "CommandSession", "Diagnostics", "Files", "FilterLanguage", "HTTPClient", "MartletClient",
            "MartletCommands",
            "MartletLogging", "MartletTesting", "Networking", "ObjectStoreGateway", "OfflineTools", "POSIXEventLoop",
            "PlainText", "RecordStreams", "Runtime", "ServerEnvironment", "TLS", "TextFormats",
        ],
        "FoundationEssentials": ["MartletClient", "MartletSchemas", "MartletStreams"],
    ]

    static let unusedDeclarations: [Place] = [
        ("Sources/Wire/KafkaProtocol/ErrorCode.swift", "the complete list of Kafka's error codes")
    ]

    static let undocumentedErrors: [Place] = [
        ("Sources/Support/Files/RealFileSystem.swift", "each function throws the error of its system call")
    ]

    /// Names that the compiler or the standard library uses.
    static let calledByTheLanguage: Set = ["customMirror", "errorDescription", "projectedValue", "underestimatedCount"]

    /// What a core would have to name in order to read a clock, throw dice, touch a file or a socket, or end the process.
    /// Glibc's short names (`read`, `open`) are out of reach without an import that `systemImports` does not allow, and are good
    /// names for methods.
    static let outsideWorld: Set<String> = [
        "ContinuousClock", "SuspendingClock", "Date", "SystemRandomNumberGenerator",
        "clock_gettime", "gettimeofday", "nanosleep", "usleep", "getrandom", "arc4random",
        "openat", "pread", "pwrite", "preadv2", "pwritev", "fsync", "fdatasync", "syncfs", "fopen", "unlink",
        "fallocate",
        "ftruncate", "mmap", "socket", "recv", "sendfile", "epoll_wait", "epoll_create1", "eventfd", "pthread_create",
        "getenv", "setenv", "abort",
    ]

    static func reason(for file: SwiftFile, in places: [Place]) -> String? {
        places.first { file.path.hasPrefix($0.path) }?.reason
    }
}
