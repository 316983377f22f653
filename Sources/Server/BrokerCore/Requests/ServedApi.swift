import MartletKafkaProtocol

/// An API that this broker serves. A shard's `DispatchTable` determines both the dispatch of requests and the response
/// to ApiVersions.
package final class ServedApi {
    /// Metadata, Fetch and ShareFetch are not among these, because their handlers know how much memory they need.
    private static let descriptionsOfState: Set<ApiKey> = [
        .consumerGroupDescribe, .describeAcls, .describeBalancer, .describeClientQuotas, .describeClientTelemetry,
        .describeCluster, .describeConfigs, .describeDelegationToken, .describeElections, .describeGroups, .describeLag,
        .describeLoad, .describeLogDirs, .describeProducers, .describeQuorum, .describeShareGroupOffsets,
        .describeTopicPartitions, .describeTransactions, .describeUsage, .describeUserScramCredentials,
        .listConfigResources, .listGroups, .listOffsets, .listPartitionReassignments, .listTransactions, .offsetFetch,
        .shareGroupDescribe, .streamsGroupDescribe,
    ]

    let key: ApiKey
    let versions: ClosedRange<Int16>
    /// Whether a small request can have a large response, whose size the handler does not know in advance.
    let describesState: Bool
    let handle: (RequestContext) throws -> Void
    /// Responds to requests of versions that are not served. If nil, the connection is closed instead.
    let refuse: ((RequestHead, ClientSession, DispatchTable) -> Void)?

    /// Serves all versions that Apache Kafka 4.3 serves.
    package init(
        _ key: ApiKey, _ handle: @escaping (RequestContext) throws -> Void,
        refuse: ((RequestHead, ClientSession, DispatchTable) -> Void)? = nil
    ) {
        self.key = key
        versions = key.row.versions
        describesState = Self.descriptionsOfState.contains(key)
        self.handle = handle
        self.refuse = refuse
    }

    /// Serves an API with a handler that is given its service.
    package convenience init<Service: ShardService>(
        _ key: ApiKey, _ service: Service, _ handle: @escaping (RequestContext, Service) throws -> Void
    ) {
        self.init(key) { try handle($0, service) }
    }

    fileprivate var advertised: ApiVersionsResponse.ApiVersion {
        let versions = key.row.advertisedVersions
        return .init(apiKey: key.rawValue, minVersion: versions.lowerBound, maxVersion: versions.upperBound)
    }
}

/// The served APIs by key, for the dispatch.
package struct DispatchTable {
    /// The rows of ApiVersions for all APIs, ordered by key.
    let advertisedApis: [ApiVersionsResponse.ApiVersion]
    /// The same without the APIs that only Martlet has.
    let advertisedKafkaApis: [ApiVersionsResponse.ApiVersion]
    private let byKey: [ServedApi?]

    init(_ apis: [ServedApi]) {
        let highestKey = apis.map(\.key.rawValue).max() ?? 0
        var byKey = [ServedApi?](repeating: nil, count: Int(highestKey) + 1)
        for api in apis {
            precondition(byKey[Int(api.key.rawValue)] == nil, "an API has one handler")
            byKey[Int(api.key.rawValue)] = api
        }
        self.byKey = byKey
        let ordered = apis.sorted { $0.key.rawValue < $1.key.rawValue }
        advertisedApis = ordered.map(\.advertised)
        advertisedKafkaApis = ordered.filter { !$0.key.isOwn }.map(\.advertised)
    }

    subscript(key: Int16) -> ServedApi? {
        guard key >= 0, Int(key) < byKey.count else { return nil }
        return byKey[Int(key)]
    }
}
