public import MartletObjectStorage
public import MartletRuntime

/// Says where a store is and how it is reached. Any thread can open the store with it.
public struct ObjectStoreAccess: Sendable {
    private enum Place {
        case directory(path: String)
        case bucket(S3Location, S3Options, AWSConfiguration)
    }

    private let place: Place

    /// Reads AWS's variables and files if the store is a bucket. Sends nothing.
    ///
    /// - Parameters:
    ///   - options: a directory ignores them.
    ///   - variables: the environment of the process.
    /// - Throws: if the options or AWS's configuration are not valid.
    public init(url: ObjectStoreURL, options: S3Options, variables: [String: String]) throws(ObjectStoreSetupError) {
        switch url {
        case .directory(let path):
            place = .directory(path: path)
        case .s3(let location):
            let aws = try AWSConfiguration(variables: variables)
            // Only to report their errors now. Opening does both again, on another thread.
            let bucket = try S3Bucket(location: location, options: options, aws: aws)
            _ = try CredentialSource.choose(from: aws, region: bucket.region)
            place = .bucket(location, options, aws)
        }
    }

    /// Opens the store for the thread of an event loop.
    ///
    /// - Parameter pool: where uploads are hashed and files are touched.
    /// - Throws: if libcurl cannot be loaded.
    public func open(on eventLoop: EventLoop, pool: BlockingPool) throws(ObjectStoreSetupError) -> any ObjectStore {
        switch place {
        case .directory(let path):
            DirectoryStore(path: path, eventLoop: eventLoop, pool: pool)
        case .bucket(let location, let options, let aws):
            try S3Store(location: location, options: options, aws: aws, eventLoop: eventLoop, pool: pool)
        }
    }
}
