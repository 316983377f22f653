import MartletKafkaClientCore
import MartletKafkaConnections
import MartletSASL

extension KafkaClient {
    /// Where a cluster is, how to log in there, and the defaults of producers and consumers.
    public struct Configuration: Sendable, CustomReflectable {
        /// `HOST:PORT` of some brokers, separated by commas: `bootstrap.servers`.
        ///
        /// An address may begin with a protocol, such as `PLAINTEXT://`. One with `SSL` needs ``tls``, and one with `SASL` needs ``sasl``.
        public var bootstrapServers: String
        /// The client's name in the brokers' logs and quotas: `client.id`.
        public var clientID = "martlet-swift"
        /// Nil for no encryption.
        public var tls: TLSOptions?
        /// Nil for no login.
        public var sasl: SASLOptions?
        /// For the product `MartletSchemas`.
        public var schemaRegistry: SchemaRegistryOptions?
        public var producer = KafkaProducer.Configuration()
        public var consumer = KafkaConsumer.Configuration()
        /// How long a broker may take to respond, by default 30 s: `request.timeout.ms`.
        public var requestTimeout = Duration.seconds(30)
        /// How long a call is retried, by default 60 s: `default.api.timeout.ms`. Records have their own timeout.
        public var callTimeout = Duration.seconds(60)
        /// How long the last flush, commit or abort may delay a scope that has to end, by default 5 s. It is also how long
        /// a consumer or a stream application waits for brokers after its `finish()`.
        public var closeTimeout = Duration.seconds(5)
        /// Gets the events that no call can throw, such as a broken connection. By default warnings go to standard error.
        public var logHandler: any KafkaLogHandler = StandardErrorLogHandler()
        /// Gets the measurements that <doc:Services> lists.
        public var metricsHandler: (any KafkaMetricsHandler)?
        /// The properties that the client has no use for, such as `group.id`, which is an argument here.
        public internal(set) var otherProperties: [String: String] = [:]

        public init(bootstrapServers: String, tls: TLSOptions? = nil, sasl: SASLOptions? = nil) {
            self.bootstrapServers = bootstrapServers
            self.tls = tls
            self.sasl = sasl
        }

        /// Hides the rest when a configuration or a client is printed. A URL or another property may have a password.
        public var customMirror: Mirror {
            Mirror(self, children: ["bootstrapServers": bootstrapServers, "clientID": clientID], displayStyle: .struct)
        }

        /// Reads key and trust stores.
        func checked() throws(KafkaError) -> LoopSettings {
            var properties = (tls?.properties.values ?? [:]).merging(sasl?.properties.values ?? [:]) { $1 }
            let logsInByProperties = sasl != nil && sasl?.tokenProvider == nil
            properties["security.protocol"] = (logsInByProperties ? "SASL_" : "") + (tls == nil ? "PLAINTEXT" : "SSL")
            var security = try LinkSecurity.checked(properties)
            let extensions: SaslExtensions
            do { extensions = try SaslExtensions(sasl?.extensions ?? [:]) } catch {
                throw KafkaError(.invalidArgument, "\(error)")
            }
            if let provider = sasl?.tokenProvider {
                let method = LoginMethod(provider: provider, timeout: requestTimeout)
                security = security.loggingIn(by: method, extensions: extensions)
            } else if extensions != .none, let method = security.credentials {
                security = security.loggingIn(by: method, extensions: extensions)
            }
            let servers: [BrokerAddress]
            do { servers = try BootstrapList(bootstrapServers, security: security).addresses } catch {
                throw KafkaError(.invalidArgument, "bootstrapServers \"\(bootstrapServers)\" \(error)")
            }
            if !clientID.isEmpty { try require(id: clientID, "clientID") }
            var client = ClientConfiguration(bootstrapServers: servers, clientId: clientID)
            client.requestTimeout = try requestTimeout.interval("requestTimeout")
            client.callTimeout = try callTimeout.interval("callTimeout")
            return LoopSettings(
                client: client, security: security,
                closeTimeout: try closeTimeout.interval("closeTimeout", minimum: .zero),
                reporter: Reporter(logs: logHandler, metrics: metricsHandler))
        }
    }
}

extension LinkSecurity {
    static func checked(_ properties: [String: String]) throws(KafkaError) -> LinkSecurity {
        do { return try LinkSecurity(clientProperties: properties) } catch {
            throw KafkaError(.invalidArgument, "\(error)")
        }
    }
}
