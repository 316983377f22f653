import MartletArgumentParsing
import MartletCommandSession
import MartletMetadata
import MartletObjectStorage
import MartletObjectStoreGateway
import MartletRemoteService
import MartletRemoteStorage
import MartletRuntime

/// The options of the commands that work on a cluster's store without a broker.
struct StoreOptions: ParsableArguments {
    @Argument(valueName: "URL", help: "The cluster's martlet.remote.url.")
    var url: ObjectStoreURL
    @Option(
        valueName: "ID", help: "The cluster's store. It is needed if the URL has several, and always to remove one.")
    var store: StoreID?
    @OptionGroup(title: "Options of a bucket") var bucket: ObjectStoreOptions
}

extension StoreID: ExpressibleByArgument {
    /// - Throws: `InvalidArgument` if the text is no id of a store.
    public init(argument: String) throws(InvalidArgument) {
        guard let id = StoreID(text: argument) else { throw InvalidArgument("must be 16 hexadecimal digits") }
        self = id
    }

    public var argumentText: String { description }
}

extension PointName: ExpressibleByArgument {
    /// - Throws: `InvalidArgument` if the text is no name of a restore point.
    public init(argument: String) throws(InvalidArgument) {
        guard let name = PointName(argument) else {
            throw InvalidArgument("must be a name that 'martlet remote points' lists")
        }
        self = name
    }

    public var argumentText: String { description }
}

/// Runs one operation on a store after the other, and blocks until each has ended.
final class BucketSession {
    private let options: StoreOptions
    private let defaults: S3Options
    private let pool: BlockingPool
    private var shownWarnings: Set<ObjectStoreWarning> = []

    /// - Parameter defaults: for the options of a bucket that are not given.
    init(_ options: StoreOptions, defaults: S3Options = S3Options()) throws {
        ProcessSetup.ignoreBrokenPipes()
        self.options = options
        self.defaults = defaults
        pool = try BlockingPool(name: "store", threads: 4)
    }

    func run<Value>(_ operation: (Bucket, _ completion: @escaping RemoteCompletion<Value>) -> Void) throws -> Value {
        try runEventLoop { eventLoop, finish in
            let store = try options.bucket.open(options.url, defaults: defaults, eventLoop: eventLoop, pool: pool)
            operation(Bucket(store, environment: EventLoopEnvironment(eventLoop))) { [self] result in
                show(store.warnings)
                finish(result.mapError { $0 })
            }
        }
    }

    private func show(_ warnings: [ObjectStoreWarning]) {
        for warning in warnings where !shownWarnings.contains(warning) {
            shownWarnings.insert(warning)
            Terminal.current().writeError("warning: \(warning)\n")
        }
    }

    /// The stores at the URL, or the one that `--store` names.
    func listStores() throws -> [StoreIdentity] {
        let all = try listAllStores()
        guard let wanted = options.store else {
            guard !all.isEmpty else { throw RemoteError.other("\(options.url) has no backup") }
            return all
        }
        if let store = all.first(where: { $0.id == wanted }) { return [store] }
        do {
            // A store whose identity is lost is not listed.
            return [try run { $0.readIdentity(of: wanted, completion: $1) }]
        } catch RemoteError.other {
            throw RemoteError.other(
                "\(options.url) has no store \(wanted). 'martlet remote points' lists those that it has")
        }
    }

    /// This is the first request of every command, so it is the one that meets a wrong bucket or key.
    private func listAllStores() throws -> [StoreIdentity] {
        do {
            return try run { $0.listStores(completion: $1) }
        } catch RemoteError.request(_, let error) {
            throw RemoteError.other("\(options.url) cannot be read: \(error). 'martlet remote check' says what to do")
        }
    }

    /// The store that the command is about. If there are several, it never guesses.
    func chooseStore() throws -> StoreIdentity {
        let stores = try listStores()
        guard stores.count == 1 else {
            throw ValidationError(
                "\(options.url) has \(stores.count) stores: choose one with --store",
                hint: "'martlet remote points \(options.url)' lists them.")
        }
        return stores[0]
    }
}
