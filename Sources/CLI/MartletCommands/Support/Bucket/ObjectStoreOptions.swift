import MartletArgumentParsing
import MartletObjectStorage
import MartletObjectStoreGateway
import MartletPlainText
import MartletRuntime

/// The options that say how a bucket is reached.
struct ObjectStoreOptions: ParsableArguments {
    private static let longestTimeout = 3_600

    @Option(valueName: "URL", help: "A server other than Amazon's. (default: AWS_ENDPOINT_URL, or the profile's)")
    var endpoint: String?
    @Option(valueName: "NAME", help: "The bucket's region. (default: AWS_REGION, the profile's, or us-east-1)")
    var region: String?
    @Option(help: "Whether the bucket's name is in the path of a URL or in its host.")
    var addressing = S3Options.Addressing.auto
    @Option(help: "The server-side encryption of new objects. (default: the bucket's)")
    var encryption: S3Options.Encryption?
    @Option(valueName: "ID", help: "The id or ARN of the key for --encryption aws:kms.")
    var kmsKey: String?
    @Option(unit: .seconds, help: "How long a request to a bucket may make no progress.")
    var timeout = Int(S3Options().idleTimeout.milliseconds / 1_000)

    mutating func validate() throws {
        guard (1...Self.longestTimeout).contains(timeout) else {
            throw ValidationError("--timeout must be from 1 to \(Self.longestTimeout)")
        }
    }

    /// The lines that give a broker the options that were given here.
    var brokerSettings: [String] {
        let values = [
            ("endpoint", endpoint), ("region", region), ("addressing", addressing == .auto ? nil : addressing.rawValue),
            ("encryption", encryption?.rawValue), ("kms.key", kmsKey),
        ]
        return values.compactMap { name, value in value.map { "martlet.remote.\(name)=\($0)" } }
    }

    /// Opens the store, without sending anything.
    ///
    /// - Parameter defaults: for the options that are not given.
    /// - Throws: `ValidationError` if the options, or AWS's variables and files, do not allow that.
    func open(_ url: ObjectStoreURL, defaults: S3Options = S3Options(), eventLoop: EventLoop, pool: BlockingPool) throws
        -> any ObjectStore
    {
        let hasBucketOption =
            endpoint != nil || region != nil || addressing != .auto || encryption != nil || kmsKey != nil
        if case .directory = url, hasBucketOption {
            throw ValidationError("--endpoint, --region, --addressing, --encryption and --kms-key need s3://")
        }
        do {
            let access = try ObjectStoreAccess(url: url, options: s3Options(over: defaults), variables: environment())
            return try access.open(on: eventLoop, pool: pool)
        } catch {
            throw ValidationError("\(error)")
        }
    }

    private func s3Options(over defaults: S3Options) -> S3Options {
        var options = defaults
        options.endpoint = endpoint ?? defaults.endpoint
        options.region = region ?? defaults.region
        options.addressing = addressing == .auto ? defaults.addressing : addressing
        options.encryption = encryption ?? defaults.encryption
        options.kmsKeyID = kmsKey ?? defaults.kmsKeyID
        options.idleTimeout = .seconds(Int64(timeout))
        return options
    }
}

extension S3Options.Addressing: ExpressibleByArgument {}
extension S3Options.Encryption: ExpressibleByArgument {}

extension ObjectStoreURL: ExpressibleByArgument {
    /// - Throws: `InvalidArgument` if the text is no URL of a store.
    public init(argument: String) throws(InvalidArgument) {
        do {
            try self.init(argument)
        } catch {
            throw InvalidArgument("\(error)")
        }
    }

    public var argumentText: String { description }
}
