import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletTextFormats

/// What has settings of its own.
public enum SettingsOwner: Sendable, Hashable {
    case topic(String)
    /// A group, whether it is there yet or not.
    case group(String)
    /// A broker, by its id.
    case broker(Int32)
    /// What holds for every broker that is not set otherwise.
    case brokerDefaults
    /// The log levels of a broker, by its id.
    case brokerLoggers(Int32)
    /// A subscription to the metrics of clients (KIP-714), whether it is there yet or not.
    case clientMetrics(String)
}

/// One setting of a resource, as a broker describes it.
public struct DescribedSetting: Sendable, Equatable {
    /// Where a value comes from; `unknown` for numbers that this client does not know.
    public enum Source: Int8, Sendable {
        case unknown = 0
        case topic = 1
        case broker = 2
        case brokerDefaults = 3
        /// The broker's file, environment or arguments.
        case startOfBroker = 4
        case builtIn = 5
        case brokerLogger = 6
        case clientMetrics = 7
        case group = 8
    }

    /// A value that would count if those before it in the list were not set (KIP-226).
    package struct Synonym: Sendable, Equatable {
        package let name: String
        package let value: String?
        package let source: Source
    }

    public let name: String
    /// Nil where there is none, and where it is a secret.
    public let value: String?
    public let source: Source
    public let isReadOnly: Bool
    public let isSensitive: Bool
    /// Empty unless they were requested.
    package let synonyms: [Synonym]
}

/// A change of one setting.
public struct SettingOverride: Sendable, Equatable {
    public var name: String
    /// Nil takes away what was set, so that what lies beneath it counts again.
    public var value: String?

    public init(name: String, value: String?) {
        self.name = name
        self.value = value
    }
}

/// Reads and changes the settings of topics, groups and brokers.
public struct SettingsAdmin {
    package let client: Client

    /// Fails if a resource names a broker that the cluster lacks.
    package func checkBroker(of resource: SettingsOwner, completion: @escaping AdminCompletion<Void>) {
        switch resource {
        case .topic, .group, .brokerDefaults, .clientMetrics: completion(.success(()))
        case .broker(let id), .brokerLoggers(let id):
            let found = orFail(completion) { (cluster: ClusterMetadata) in
                guard cluster.brokers[id] == nil else { return completion(.success(())) }
                let known = cluster.brokers.keys.sorted().map { "\($0)" }.joined(separator: ", ")
                completion(.failure(ClientError(.leaderUnavailable, "there is no broker \(id); there are: \(known)")))
            }
            client.describeCluster(topics: [], completion: found)
        }
    }

    /// Describes settings: those named, or all. Each resource is reported by itself, in the order given; all of them have
    /// to be sent to the same broker (a broker responds for itself, for topics and for groups).
    ///
    /// - Parameter destination: the broker to ask; nil for any that can respond.
    public func describe(
        of resources: [SettingsOwner], names: [String]? = nil, includesSynonyms: Bool = false,
        at destination: Destination? = nil,
        completion: @escaping ([Result<[DescribedSetting], ClientError>]) -> Void
    ) {
        var request = DescribeConfigsRequest()
        request.includeSynonyms = includesSynonyms
        request.resources = resources.map { resource in
            var entry = DescribeConfigsRequest.DescribeConfigsResource()
            entry.resourceType = resource.type
            entry.resourceName = resource.name
            entry.configurationKeys = names
            return entry
        }
        client.send(request, to: destination ?? resources.first?.destination ?? .any) { result in
            let byName = result.map { Dictionary(grouping: $0.results, by: \.resourceName) }
            completion(
                resources.map { resource in
                    byName.flatMap { rows -> Result<[DescribedSetting], ClientError> in
                        let found = rows[resource.name]?.first { $0.resourceType == resource.type }
                        guard let found else { return .failure(.leftOut("\(resource)")) }
                        guard found.errorCode == .none else {
                            return .failure(
                                ClientError(
                                    found.errorCode, found.errorMessage,
                                    doing: "describing the settings of \(resource)"))
                        }
                        return .success(found.configs.map(DescribedSetting.init).sorted { $0.name < $1.name })
                    }
                })
        }
    }

    /// Lists the names of the resources of one kind that have settings of their own (KIP-1142).
    ///
    /// - Parameter kind: `SettingsOwner.group` or `SettingsOwner.clientMetrics`.
    package func listNames(of kind: (String) -> SettingsOwner, completion: @escaping AdminCompletion<[String]>) {
        let request = ListConfigResourcesRequest(resourceTypes: [kind("").type])
        let received = orFail(completion) { (response: ListConfigResourcesResponse) in
            guard response.errorCode == .none else {
                return completion(.failure(ClientError(response.errorCode, doing: "listing what has settings")))
            }
            completion(.success(response.configResources.map(\.resourceName)))
        }
        client.send(request) { received($0) }
    }

    /// Changes settings of one resource: all of them or, where one is refused, none.
    ///
    /// - Parameter validateOnly: only finds out whether the change would be made.
    public func alter(
        of resource: SettingsOwner, _ changes: [SettingOverride], validateOnly: Bool = false,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        let what = "changing the settings of \(resource)"
        alter(resource, changes, isDryRun: validateOnly, doing: what, completion: completion)
    }

    /// Has a broker of Martlet store its metadata in an etcd that has lost it.
    ///
    /// - Parameter isDryRun: whether the broker only finds out if it would do that.
    public func recoverMetadata(
        from broker: Int32, isDryRun: Bool, completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        let change = SettingOverride(name: "martlet.metadata.recover", value: "true")
        alter(.broker(broker), [change], isDryRun: isDryRun, doing: "asking broker \(broker)", completion: completion)
    }

    /// Adds a value to a setting that is a list, or removes it. The broker does that in one step, so two such changes at the same
    /// time both take effect.
    package func setMembership(
        of value: String, in setting: String, of resource: SettingsOwner, isMember: Bool,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        let operation = isMember ? ConfigOperation.append : .subtract
        let change = IncrementalAlterConfigsRequest.AlterableConfig(
            name: setting, operation: operation, value: value)
        alter(
            resource, configs: [change], isDryRun: false, doing: "changing the settings of \(resource)",
            completion: completion)
    }

    private func alter(
        _ resource: SettingsOwner, _ changes: [SettingOverride], isDryRun: Bool, doing what: String,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        let configs = changes.map { change in
            let operation = change.value == nil ? ConfigOperation.delete : .set
            return IncrementalAlterConfigsRequest.AlterableConfig(
                name: change.name, operation: operation, value: change.value)
        }
        alter(resource, configs: configs, isDryRun: isDryRun, doing: what, completion: completion)
    }

    private func alter(
        _ resource: SettingsOwner, configs: [IncrementalAlterConfigsRequest.AlterableConfig], isDryRun: Bool,
        doing what: String,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        var request = IncrementalAlterConfigsRequest()
        request.validateOnly = isDryRun
        var entry = IncrementalAlterConfigsRequest.AlterConfigsResource()
        entry.resourceType = resource.type
        entry.resourceName = resource.name
        entry.configs = configs
        request.resources = [entry]
        client.change(
            request, to: resource.destination == .any ? .controller : resource.destination, subject: "\(resource)",
            doing: what,
            outcome: { $0.responses.first.map { ChangeResult($0.errorCode, $0.errorMessage) } }, completion: completion)
    }
}

extension SettingsOwner: CustomStringConvertible {
    public var description: String {
        switch self {
        case .topic(let name): "topic \(name)"
        case .group(let name): "group \(name)"
        case .broker(let id): "broker \(id)"
        case .brokerDefaults: "all brokers"
        case .brokerLoggers(let id): "the loggers of broker \(id)"
        case .clientMetrics(let name): "client metrics \(name)"
        }
    }

    fileprivate var type: Int8 {
        switch self {
        case .topic: 2
        case .broker, .brokerDefaults: 4
        case .brokerLoggers: 8
        case .clientMetrics: 16
        case .group: 32
        }
    }

    fileprivate var name: String {
        switch self {
        case .topic(let name), .group(let name), .clientMetrics(let name): name
        case .broker(let id), .brokerLoggers(let id): "\(id)"
        case .brokerDefaults: ""
        }
    }

    /// A broker knows only its own settings and loggers.
    fileprivate var destination: Destination {
        switch self {
        case .topic, .group, .brokerDefaults, .clientMetrics: .any
        case .broker(let id), .brokerLoggers(let id): .node(id)
        }
    }
}

extension DescribedSetting {
    fileprivate init(_ config: DescribeConfigsResponse.DescribeConfigsResourceResult) {
        name = config.name
        value = config.isSensitive ? nil : config.value
        source = Source(rawValue: config.configSource) ?? .unknown
        isReadOnly = config.readOnly
        isSensitive = config.isSensitive
        synonyms = config.synonyms.map {
            Synonym(
                name: $0.name, value: config.isSensitive ? nil : $0.value,
                source: Source(rawValue: $0.source) ?? .unknown)
        }
    }
}

extension DescribedSetting {
    /// Whether the setting is set for the resource itself.
    package func isOwn(of resource: SettingsOwner) -> Bool {
        switch resource {
        case .topic: source == .topic
        case .group: source == .group
        case .broker: source == .broker || source == .startOfBroker
        case .brokerDefaults: source == .brokerDefaults
        case .brokerLoggers: source == .brokerLogger
        case .clientMetrics: source == .clientMetrics
        }
    }
}

extension SettingsOwner: JSONRepresentable {
    package var json: JSON {
        switch self {
        case .topic(let name): JSON(members: ["topic": .string(name)])
        case .group(let name): JSON(members: ["group": .string(name)])
        case .broker(let id): JSON(members: ["broker": .integer(id)])
        case .brokerDefaults: JSON(members: ["broker": .null])
        case .brokerLoggers(let id): JSON(members: ["logger": .integer(id)])
        case .clientMetrics(let name): JSON(members: ["clientMetrics": .string(name)])
        }
    }
}

extension DescribedSetting: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "name": .string(name), "value": .nullable(value), "source": .string(source.kafkaName),
            "readOnly": .bool(isReadOnly), "sensitive": .bool(isSensitive),
        ])
    }
}

extension DescribedSetting.Source {
    /// Kafka's name of the source.
    package var kafkaName: String {
        switch self {
        case .unknown: "UNKNOWN"
        case .topic: "DYNAMIC_TOPIC_CONFIG"
        case .broker: "DYNAMIC_BROKER_CONFIG"
        case .brokerDefaults: "DYNAMIC_DEFAULT_BROKER_CONFIG"
        case .startOfBroker: "STATIC_BROKER_CONFIG"
        case .builtIn: "DEFAULT_CONFIG"
        case .brokerLogger: "DYNAMIC_BROKER_LOGGER_CONFIG"
        case .clientMetrics: "DYNAMIC_CLIENT_METRICS_CONFIG"
        case .group: "DYNAMIC_GROUP_CONFIG"
        }
    }
}
