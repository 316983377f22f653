import MartletHTTPClient
public import MartletObjectStorage
public import MartletRuntime

/// A bucket of Amazon S3, or of a compatible server. It belongs to the thread of its event loop.
public final class S3Store: ObjectStore {
    /// In bytes. A page of a listing has 1,000 entries of at most 4 KiB.
    private static let largestXML = 4 << 20

    var bucket: S3Bucket
    private let credentialSource: CredentialSource
    private let credentials: CredentialCache
    private let transport: AWSTransport

    /// The URL to which requests go, with the bucket's name.
    public var endpoint: String { "\(bucket.endpoint)" }
    public var region: String { bucket.region }
    /// Where the credentials come from, in words and without secrets.
    public var credentialOrigin: String { "\(credentialSource)" }

    /// Sends nothing yet.
    ///
    /// - Parameter pool: where uploads are hashed and the files of credentials are read.
    /// - Throws: if the options or AWS's configuration are not valid, or libcurl cannot be loaded.
    public init(
        location: S3Location, options: S3Options, aws: AWSConfiguration, eventLoop: EventLoop, pool: BlockingPool
    ) throws(ObjectStoreSetupError) {
        let bucket = try S3Bucket(location: location, options: options, aws: aws)
        let source = try CredentialSource.choose(from: aws, region: bucket.region)
        let client: HTTPClient
        do {
            client = try HTTPClient(on: eventLoop)
        } catch {
            throw ObjectStoreSetupError("\(error)")
        }
        let transport = AWSTransport(
            eventLoop: eventLoop, pool: pool, client: client, idleTimeout: options.idleTimeout,
            certificateBundle: aws.certificateBundle)
        let fetcher = CredentialFetcher(source: source, transport: transport)
        self.bucket = bucket
        self.transport = transport
        credentialSource = source
        credentials = CredentialCache(now: { eventLoop.wallTime }, fetch: fetcher.fetch)
    }

    public func put(_ bytes: [UInt8], at key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
        let bucket = bucket
        transport.runBlocking({ bucket.putRequest(bytes, at: key) }) { [self] request in
            send(request, body: bytes, reading: S3Response.ofPut, completion: completion)
        }
    }

    public func get(_ key: ObjectKey, range: Range<Int>?, completion: @escaping (ObjectStoreResult<[UInt8]>) -> Void) {
        send(
            bucket.getRequest(key, range: range),
            reading: { response throws(ObjectStoreError) in try S3Response.ofGet(response, range: range) },
            completion: completion)
    }

    public func listPage(
        below prefix: ObjectKey, continuation: String?, completion: @escaping (ObjectStoreResult<ObjectPage>) -> Void
    ) {
        let storePrefix = bucket.location.prefix
        send(
            bucket.listRequest(below: prefix, continuation: continuation),
            reading: { response throws(ObjectStoreError) in
                try S3Response.ofList(response, below: prefix, storePrefix: storePrefix)
            }, completion: completion)
    }

    public func delete(_ key: ObjectKey, completion: @escaping (ObjectStoreResult<Void>) -> Void) {
        send(bucket.deleteRequest(key), reading: S3Response.ofDelete, completion: completion)
    }

    private func send<Value>(
        _ request: SignatureV4.Request, body: [UInt8]? = nil,
        reading read: @escaping (HTTPClientResponse) throws(ObjectStoreError) -> Value,
        completion: @escaping (ObjectStoreResult<Value>) -> Void
    ) {
        credentials.withCredentials { [self] found in
            switch found {
            case .success(let key):
                transport.send(sign(request, body: body, with: key), reading: read) { [self] result in
                    // The key may have been rotated, or its session revoked. The next request asks the source again.
                    if case .failure(.invalidCredentials) = result { credentials.discard(key) }
                    completion(result)
                }
            case .failure(let error):
                completion(.failure(error))
            }
        }
    }

    private func sign(_ request: SignatureV4.Request, body: [UInt8]?, with key: AWSCredentials) -> HTTPClientRequest {
        let signature = SignatureV4(
            credentials: key, region: bucket.region, time: transport.eventLoop.wallTime.timestamp)
        var signed = transport.remoteRequest(url: bucket.url(of: request), body: body)
        signed.method = request.method
        // If the first copy of an upload were stored and the second refused, the caller would believe that nothing exists.
        signed.isRepeatable = request.method != "PUT"
        let readsObject = request.method == "GET" && request.query.isEmpty
        if !readsObject { signed.largestBody = Self.largestXML }
        signed.headers = signature.signedHeaders(of: request)
        return signed
    }
}
