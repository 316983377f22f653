import KafkaProtocol

/// An API that this broker serves. The list in `ServedApis` determines both the dispatch of requests and the response to
/// ApiVersions.
final class ServedApi {
    let key: ApiKey
    let versions: ClosedRange<Int16>
    let advertised: ClosedRange<Int16>
    let handle: (RequestContext) throws -> Void
    /// Answers requests of versions that are not served. If nil, the connection is closed instead.
    let refuse: ((RequestHead, ClientSession, DispatchTable) -> Void)?

    /// Serves all versions that Apache Kafka 4.3 serves.
    init(
        _ key: ApiKey, _ handle: @escaping (RequestContext) throws -> Void,
        refuse: ((RequestHead, ClientSession, DispatchTable) -> Void)? = nil
    ) {
        self.key = key
        versions = key.row.versions
        advertised = key.row.advertisedVersions
        self.handle = handle
        self.refuse = refuse
    }
}

/// The served APIs by key, for the dispatch.
struct DispatchTable {
    /// Ordered by key.
    let apis: [ServedApi]
    private let byKey: [ServedApi?]

    init(_ apis: [ServedApi]) {
        var byKey = [ServedApi?](repeating: nil, count: Int(apis.map(\.key.rawValue).max() ?? 0) + 1)
        for api in apis { byKey[Int(api.key.rawValue)] = api }
        self.byKey = byKey
        self.apis = apis.sorted { $0.key.rawValue < $1.key.rawValue }
    }

    subscript(key: Int16) -> ServedApi? {
        guard key >= 0, Int(key) < byKey.count else { return nil }
        return byKey[Int(key)]
    }
}
